/** How far the proxy's claims reach: whom they hold up, and for how long. */

import { keySlot } from "@sherd/client/protocol";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { type Line, ProxiedSite, ProxyScenario, type TestClient } from "../testing/proxy-scenario.ts";

const KEYS = Array.from({ length: 80 }, (_, at) => `key${at}`);
const many = (count: number, line: Line): Line[] => Array.from({ length: count }, () => line);
const increment = (key: string): Line => ["EVAL", "return redis.call('incr', KEYS[1])", "1", key];
const setUndeclared = (key: string, value: string, ...declared: string[]): Line => [
  "EVAL",
  `return redis.call('set', '${key}', '${value}')`,
  `${declared.length}`,
  ...declared,
];

function start(shards = 1, nodes = 3) {
  const run = new ProxyScenario(new ProxiedSite(shards, {}, undefined, {}, { nodes }), {}, 1_000);
  const [client, other] = [run.connect(), run.connect()];
  for (const each of [client, other]) each.ask("SET warm 1");
  run.runFor(500);
  const shardOf = (key: string): number => {
    const slot = keySlot(Buffer.from(key));
    return run.node.node!.map.shards.findIndex(({ slots }) => slots.some(({ from, to }) => from <= slot && slot <= to));
  };
  return { run, site: run.site, client, other, shardOf };
}

/** Each request with this text takes that much longer. */
function slowDown(site: ProxiedSite, text: string, ms: number): void {
  site.onWrite = (wire, written) => {
    if (!written.includes(text)) return;
    wire.delayed ??= [];
    site.world.after(ms, () => {
      wire.deliver();
      wire.delayed = undefined;
    });
  };
}

function holdCancellations(site: ProxiedSite): void {
  site.onWrite = (wire, text) => {
    if (text.includes("CANCELSLOT")) wire.delayed = [];
  };
}

test.each([false, true])(
  "timeouts on one of five shards, which has no quorum, hold up no other (coordinator lost: %s)",
  (isLost) => {
    const { run, site, other, shardOf } = start(5, 5);
    for (const key of KEYS) other.ask(`INCR ${key}`);
    const { shards } = run.node.node!.map;
    const groupsLostWith = (hosts: typeof site.hosts) =>
      shards.filter(({ group }) => hosts.every(({ node }) => node!.replicaOf(group) !== undefined));
    const others = site.hosts.filter((host) => host !== run.node);
    const pairs = others.flatMap((first, at) => others.slice(at + 1).map((second) => [first, second]));
    const coordinator = coordinatorOf(run.node.node!.map)!;
    const losesCoordinator = (hosts: typeof site.hosts) =>
      hosts.every(({ node }) => node!.replicaOf(coordinator) !== undefined);
    const dead = pairs.find((pair) => groupsLostWith(pair).length === 1 && losesCoordinator(pair) === isLost)!;
    const lostShard = shards.indexOf(groupsLostWith(dead)[0]!);
    const lost = KEYS.filter((key) => shardOf(key) === lostShard);
    const healthy = KEYS.filter((key) => shardOf(key) !== lostShard);
    const spare = (): string => healthy.pop()!;
    const pipelines = (): Line[][] => [
      [increment(lost.pop()!)],
      [increment(lost.pop()!), increment(spare())],
      [increment(spare()), increment(lost.pop()!)],
      ["MULTI", `INCR ${lost.pop()}`, `INCR ${spare()}`, "EXEC"],
      [["FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"]],
    ];
    const longestMs = (): number =>
      Math.max(
        ...healthy
          .slice(0, 16)
          .flatMap((key) => [`INCR ${key}`, increment(key)])
          .map((line) => run.timeOf(() => expect(other.ask(line)[0]).toMatch(/^\d+$/))),
      );
    expect(new Set(healthy.slice(0, 16).map(shardOf)).size).toBe(4);
    // These requests are on their way when the quorum is lost, so they stay in doubt.
    const early = pipelines().map((lines) => {
      const client = run.connect();
      site.delayRequest("SHERD.ONCE", () => client.send(...lines));
      return client;
    });
    for (const host of dead) host.process!.crash("process");
    run.runFor(240);
    for (const client of early) client.events!.onClose();
    run.runFor(4_000);
    longestMs();
    expect(longestMs()).toBeLessThan(100);
    for (const lines of pipelines()) {
      const client = run.connect();
      client.send(...lines);
      run.runFor(2_000);
      client.events!.onClose();
      run.runFor(500);
      expect([lines, longestMs() < 100]).toEqual([lines, true]);
    }
    expect(run.proxy.status.cancellations).toBeGreaterThanOrEqual(3);
  },
);

test.each<[string, number, Line[]]>([
  ["fast", 0, many(30_000, "RPUSH queue job-payload-0123456789")],
  ["overdue", 200, many(30_000, "RPUSH queue job-payload-0123456789")],
  ["overdue, and its socket is not paused", 200, many(5_000, "RPUSH queue job")],
])("a write waits for at most one round of a long pipeline that is %s", (_name, slowMs, lines) => {
  const { run, site, client, other } = start();
  slowDown(site, "RPUSH", slowMs);
  for (let at = 0; at < lines.length; at += 1_000) client.send(...lines.slice(at, at + 1_000));
  expect(client.isPaused).toBe(lines.length > 5_000);
  for (let turn = 0; turn < 8; turn += 1) {
    run.runFor(slowMs * 0.7);
    expect(run.timeOf(() => other.ask("LPOP queue"))).toBeLessThan(slowMs / 2 + 50);
  }
  expect(client.replies.length).toBeLessThan(lines.length);
});

test("an overdue job claims the keys of the whole pipeline, and a close keeps them claimed", () => {
  const { run, site, client, other } = start();
  const wire = site.delayRequest("stall", () => client.send("SET a stall", ...many(600, "INCR n"), "SET k old"));
  run.runFor(140);
  other.send("SET k new");
  run.runFor(20);
  client.events!.onEnd();
  site.world.after(5, () => wire.deliver());
  site.waitUntil("the end", () => client.isClosed);
  expect([other.take(1), other.ask("MGET n k")]).toEqual([["OK"], ["[600 new]"]]);
});

test.each<[string, Line, Line]>([
  ["scripts hold up", increment("job"), "SET unrelated 1"],
  ["writes hold up", "INCR job", increment("unrelated")],
])("a departed client's %s only their keys", (_name, line, unrelated) => {
  const { client, other } = start();
  client.send(...many(2_000, line));
  client.events!.onClose();
  expect(Number(other.ask(unrelated, "GET job")[1])).toBeLessThan(1_000);
  expect(other.ask("INCR job")).toEqual(["2001"]);
});

test.each([
  ["SET k old", 4_000],
  ["FLUSHDB", 1_000],
])("a departed client's claim for %s ends before %d more of its commands have run", (line, commandsMax) => {
  const { client, other } = start();
  client.send(line, ...many(5_000, "APPEND n x"));
  client.events!.onClose();
  expect(Number(other.ask("SET k new", "STRLEN n")[1])).toBeLessThan(commandsMax);
  expect(other.ask("APPEND n x", "GET k")).toEqual(["5001", "new"]);
});

test("a departed client whose input is too long to scan claims all keys", () => {
  const { client, other } = start();
  for (const line of many(50, ["SET", "big", "x".repeat(100_000)])) client.send(line);
  client.send("SET k old");
  client.events!.onClose();
  other.ask("SET k new");
  expect(other.ask("SET big 1", "GET k")).toEqual(["OK", "new"]);
});

test.each(["FLUSHDB", "FLUSHALL", "SWAPDB 0 1"])("a connected client's %s holds up others only in flight", (line) => {
  const { run, site, client, other } = start();
  const first = site.delayRequest("stall", () => client.send("SET a stall", line));
  run.runFor(140);
  expect(run.timeOf(() => other.ask("SET k early"))).toBeLessThan(50);
  const second = site.delayRequest(line.split(" ")[0]!, () => first.deliver());
  run.runFor(140);
  other.send("SET k new");
  run.runFor(50);
  expect(other.replies).toEqual([]);
  second.deliver();
  expect([client.take(2), other.take(1), other.ask("GET k")]).toEqual([["OK", "OK"], ["OK"], ["new"]]);
});

test("changes of functions stay in order, and hold up no key", () => {
  const { run, site, client, other } = start();
  const load = (value: string): Line => [
    "FUNCTION",
    "LOAD",
    "REPLACE",
    `#!lua name=lib\nredis.register_function('f', function() return '${value}' end)`,
  ];
  const zombie = site.delayRequest("'old'", () => client.send(load("old")));
  client.events!.onClose();
  expect(run.timeOf(() => other.ask("SET k 1"))).toBeLessThan(50);
  other.ask(load("new"));
  zombie.deliver();
  run.runFor(500);
  expect(other.ask("FCALL f 0")).toEqual(["new"]);
});

/** Returns the connection that still has the request of a client that has timed out. */
function timeOut(run: ProxyScenario, client: TestClient, lines: Line[]) {
  const zombie = run.site.delayRequest("old", () => client.send(...lines));
  run.runFor(250);
  client.events!.onEnd();
  return zombie;
}

test.each([0, 200])("undeclared keys are ordered in the shard of a write in doubt, %d ms after the timeout", (ms) => {
  const { run, site, other, shardOf } = start(3);
  const near = KEYS.find((key) => shardOf(key) === shardOf("k"))!;
  const [far, unrelated] = KEYS.filter((key) => shardOf(key) !== shardOf("k"));
  const first = KEYS.find((key) => shardOf(key) === 0)!;
  const cases: [key: string, abandoned: Line[], later: Line][] = [
    ["k", [setUndeclared("k", "old", near)], "SET k new"],
    ["k", ["SET k old"], setUndeclared("k", "new", near)],
    ["k", [`SET ${far} 1`, setUndeclared("k", "old", "{k}tag")], "SET k new"],
    [first, [setUndeclared(first, "old")], `SET ${first} new`],
  ];
  for (const [at, [key, abandoned, later]] of cases.entries()) {
    const zombie = timeOut(run, run.connect(), abandoned);
    holdCancellations(site);
    run.runFor(ms);
    if (at === 0) expect(run.timeOf(() => other.ask(increment(unrelated!)))).toBeLessThan(40);
    other.send(later);
    run.runFor(20);
    zombie.deliver();
    site.onWrite = undefined;
    other.take(1);
    run.runFor(500);
    expect([at, ...other.ask(`GET ${key}`)]).toEqual([at, "new"]);
  }
});

test("a script in doubt still holds up the keys that have since moved out of its shard", () => {
  const { run, site, client, other, shardOf } = start();
  const zombie = timeOut(run, client, [setUndeclared("a", "old", "b")]);
  holdCancellations(site);
  site.direct().ask("CLUSTER RESHARD 3");
  run.runFor(500);
  site.waitUntil("the move", () => run.node.node!.map.reshard === undefined);
  run.runFor(1_000);
  expect([shardOf("a") === shardOf("b"), run.proxy.status.cancellations]).toEqual([false, 1]);
  other.send("SET a new");
  run.runFor(200);
  zombie.deliver();
  run.runFor(200);
  expect(other.replies).toEqual([]);
  site.onWrite = undefined;
  expect([other.take(1), other.ask("GET a")]).toEqual([["OK"], ["new"]]);
});

test("a script whose client times out during the handshake does not overwrite a later write", () => {
  const { run, site, other } = start();
  slowDown(site, "", 260);
  const client = run.connect();
  client.send(setUndeclared("k", "old", "{k}tag"));
  run.runFor(2);
  site.onWrite = undefined;
  run.runFor(238);
  client.events!.onEnd();
  other.ask("SET k new");
  run.runFor(1_000);
  expect([client.replies, other.ask("GET k")]).toEqual([["OK"], ["new"]]);
});
