import { encodeCommand } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import type { ProxyOptions } from "sherd/core/proxy";
import { Inquiry } from "sherd/core/proxy/sites";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { balancedSite, sharedSite, TAGS, times } from "../testing/lane-scenario.ts";
import { type Line, type ProxiedSite, ProxyScenario, type TestClient } from "../testing/proxy-scenario.ts";

const OWN = { user: "proxy", password: "own" };
const [oneShard, threeShards] = [sharedSite(1), sharedSite(3)];
const INDETERMINATE = expect.stringMatching(/^-INDETERMINATE .*WRONGPASS/);

/** No client but the administrator, who bypasses the proxy, has a login that outlasts the rotation. */
function start(site: ProxiedSite, options: Partial<ProxyOptions> = {}, credentials: typeof OWN | null = OWN) {
  const admin = site.direct();
  admin.ask("ACL SETUSER admin on >admin ~* &* +@all", "AUTH admin admin", "ACL SETUSER default off");
  admin.ask("ACL SETUSER proxy on >own -@all +pexpireat", "ACL SETUSER app on resetpass >old >new ~* &* +@all");
  site.scenario.runFor(300);
  const { seeds, network } = site;
  const run = new ProxyScenario(site, { site: { seeds, network, ...(credentials && { credentials }) }, ...options });
  onTestFinished(() => {
    run.close();
    if (site.hosts.every(({ alive }) => alive)) admin.ask("ACL SETUSER default on");
    site.scenario.runFor(300);
  });
  const connect = (password = "old", resp = 2): TestClient => {
    const client = run.connect();
    client.ask(`HELLO ${resp} AUTH app ${password}`);
    client.received = "";
    return client;
  };
  const rotate = (): void => {
    admin.ask("ACL SETUSER app <old");
    site.scenario.runFor(100);
  };
  return { run, site, admin, connect, rotate };
}

const JOBS: readonly (readonly [string, readonly Line[]])[] = [
  ["a write that replies 0", ["DECR n"]],
  ["a write that fails", ["LPUSH n x"]],
  ["a write whose reply depends on the protocol", ["ZINCRBY z 1.5 m"]],
  ["a blocking pop", ["BLPOP list 0"]],
  ["a round", ["INCR n", "GET n", "GET none", "DEL none"]],
  ["a script", [["EVAL", "redis.call('publish', 'c', 'm') return {redis.call('incr', KEYS[1]), false}", "1", "n"]]],
  ["a transaction", ["MULTI", "INCR n", "GET n", "EXEC"]],
  ["a watched transaction", ["WATCH n", "MULTI", "INCR n", "GET n", "EXEC"]],
  ["a flush", ["FLUSHDB"]],
];
const RESET = ["FLUSHALL", "SET n 1", "RPUSH list a b"];
const STATE = ["GET n", "ZSCORE z m", "LRANGE list 0 -1"];

describe.each(JOBS)("%s", (_name, lines) => {
  test.each([
    ["gets its reply if it has run", 2, true],
    ["gets it in RESP3", 3, true],
    ["gets none if it has not run, and never runs", 2, false],
  ])("%s", (_outcome, resp, hasRun) => {
    const { run, site, admin, connect, rotate } = start(oneShard());
    const control = connect("new", resp);
    const client = connect("old", resp);
    admin.ask(...RESET);
    control.ask(...lines);
    const after = admin.ask(...STATE);
    admin.ask(...RESET);
    const before = admin.ask(...STATE);
    const send = () => client.send(...lines);
    const wire = hasRun ? site.loseReply("SHERD.ONCE", send) : site.delayRequest("SHERD.ONCE", send);
    rotate();
    wire.break();
    site.waitUntil("the close", () => client.isClosed);
    wire.deliver();
    run.runFor(100);
    expect(client.received).toBe(hasRun ? control.received : lines[0] === "WATCH n" ? "+OK\r\n" : "");
    expect(admin.ask(...STATE)).toEqual(hasRun ? after : before);
  });
});

/** Only the first part of the round reaches the node, so the second command has not run, but the third has. */
function splitRound(): { replies: string[]; stored: string[] } {
  const { site, admin, connect, rotate } = start(threeShards(), { orderedPipelines: "no", routing: false });
  const client = connect();
  const lines = ["INCR {a}", "INCR {b}", "INCR {a}", "INCR {b}"];
  client.ask(...lines);
  site.edit = (text) => (text.includes("INCR") ? text.slice(0, text.indexOf("EXEC\r\n") + "EXEC\r\n".length) : text);
  const wire = site.loseReply("SHERD.ONCE", () => client.send(...lines));
  rotate();
  wire.break();
  return { replies: client.take(4), stored: admin.ask("GET {a}", "GET {b}") };
}

test("a command that has run never looks unsent, although an earlier one has not run", () => {
  const noEffect = expect.stringMatching(/^-CLUSTERDOWN The command had no effect/);
  expect(splitRound()).toEqual({ replies: ["3", noEffect, "4"], stored: ["4", "2"] });
});

test("a transaction whose stored reply lacks a command stays in doubt", () => {
  const { site, connect, rotate } = start(oneShard());
  const client = connect();
  const wire = site.loseReply("SHERD.ONCE", () => client.send("MULTI", "PUBLISH c m", "INCR n", "EXEC"));
  rotate();
  wire.break();
  expect(client.take(4)).toEqual(["OK", "QUEUED", "QUEUED", INDETERMINATE]);
});

test("without a login of its own, the proxy gives up one write, and resolves the others with that client's new login", () => {
  const { site, connect, rotate } = start(oneShard(), { routing: false }, null);
  const clients = times(3, () => [connect()]);
  const wires = clients.map((client, at) => site.loseReply("SHERD.ONCE", () => client.send(`INCR n${at}`)));
  rotate();
  for (const wire of wires) wire.break();
  site.waitUntil("a close", () => clients.some(({ isClosed }) => isClosed));
  connect("new");
  expect(clients.flatMap((client) => client.take(1)).sort()).toEqual([INDETERMINATE, "1", "1"]);
});

test.each([
  ["a write that has run", ["INCR n"], true, ["1"]],
  ["a round that has not", ["INCR n", "INCR n"], false, [INDETERMINATE, INDETERMINATE]],
  ["a write that has replied 0", ["DEL n"], true, [INDETERMINATE]],
])("with nodes that know no marker: %s", (_name, lines, hasRun, expected) => {
  const { site, connect, rotate } = start(oneShard());
  const client = connect();
  // With a further argument, this release replies as 0.10.0 does to the marker.
  const header = "\r\n$16\r\nSHERD.CANCELSLOT\r\n";
  const surplus = latin1(encodeCommand(["x"])).slice("*1\r\n".length);
  site.edit = (text) =>
    text.replace(`*5${header}`, `*6${header}`).replace(/\*6\r\n\$16\r\n(.*\r\n){3}/, (all) => all + surplus);
  const send = () => client.send(...lines);
  const wire = hasRun ? site.loseReply("SHERD.ONCE", send) : site.delayRequest("SHERD.ONCE", send);
  rotate();
  wire.break();
  expect(client.take(2)).toEqual(expected);
});

const FAULTS: Readonly<Record<string, (scene: ReturnType<typeof start>) => void>> = {
  "the node crashes": ({ run }) => run.node.process?.crash("process"),
  "the node hangs": ({ run, site }) => {
    const { process } = run.node;
    process?.pause();
    site.world.after(3_000, () => process?.resume());
  },
  "all nodes close the user's connections": ({ site }) => {
    for (const host of site.hosts) site.direct(host).send("AUTH admin admin", "CLIENT KILL USER app");
  },
};

/** Clients add to lists, and send again what has no reply after a close, as ioredis does. Returns what went wrong. */
function underLoad(fault: string, site: ProxiedSite): string[] {
  const scene = start(site);
  const { run, connect, rotate } = scene;
  const random = site.world.random.stream(fault);
  const writers = times(8, () => [{ client: connect(), sent: [] as string[] }]);
  const [acknowledged, problems]: [string[], string[]] = [[], []];
  let [next, isSending, closes] = [0, true, 0];
  const send = (client: TestClient, ids: readonly string[]): void =>
    client.send(...ids.map((id) => `SADD ${TAGS[Number(id) % TAGS.length]} ${id}`));
  const step = (): void => {
    for (const writer of writers) {
      // A member that is added twice replies 0.
      for (const reply of writer.client.replies.splice(0).filter((one) => one !== "OK")) {
        const id = writer.sent.shift() as string;
        if (reply === "1") acknowledged.push(id);
        else problems.push(`${id}: ${reply}`);
      }
      if (writer.client.isClosed) {
        closes += 1;
        writer.client = run.connect();
        writer.client.send("AUTH app new");
        if (writer.sent.length > 0) send(writer.client, writer.sent);
      } else if (isSending && writer.sent.length === 0) {
        writer.sent = times(1 + random.below(3), () => [`${(next += 1)}`]);
        send(writer.client, writer.sent);
      }
    }
    if (isSending || writers.some(({ sent }) => sent.length > 0)) site.world.after(random.between(0.5, 3), step);
  };
  step();
  rotate();
  FAULTS[fault]?.(scene);
  run.runFor(20);
  isSending = false;
  site.waitUntil("all replies", () => writers.every(({ sent }) => sent.length === 0));
  expect(closes).toBeGreaterThan(0);
  const reader = connect("new");
  const stored = reader.ask(...TAGS.map((tag) => `SCARD ${tag}`)).reduce((sum, count) => sum + Number(count), 0);
  if (stored !== acknowledged.length) problems.push(`${stored} are stored, and ${acknowledged.length} acknowledged`);
  return problems;
}

test.each(Object.keys(FAULTS))("no write fails, is lost or runs twice if %s after a rotation", (fault) => {
  expect(underLoad(fault, balancedSite(3))).toEqual([]);
});

test("a deliberate bug is found: the proxy takes every write in doubt for cancelled", () => {
  const spy = vi.spyOn(Inquiry.prototype, "onReply").mockImplementation(function (this: Inquiry) {
    this.outcome = "cancelled";
    return true;
  });
  onTestFinished(() => spy.mockRestore());
  expect(underLoad("the node crashes", balancedSite(3))).toContainEqual(expect.stringMatching(/: 0$/));
});
