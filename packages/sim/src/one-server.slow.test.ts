import { createHash } from "node:crypto";
import { encodeCommand } from "@sherd/client/protocol";
import { META_GROUP } from "sherd/core/base";
import { admitNode, emptyMap, type RespPortMode } from "sherd/core/replication/cluster";
import { Settings } from "sherd/core/service/admin";
import { expect, test, vi } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import type { Setup } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";
import { LAST_RELEASE_DIRECTORY } from "./upgrade.ts";
import { ClientConnection } from "./workload/connection.ts";

const sha256 = (data: string | Uint8Array): Buffer => createHash("sha256").update(data).digest();

function start(respPortMode: RespPortMode, setup: Setup = {}) {
  const scenario = new Scenario(76n, {
    ...setup,
    spares: 1,
    serverInfoOf: (name) => ({
      respPortMode,
      secrets: {
        sha256Hex: (bytes) => sha256(bytes).toString("hex"),
        randomBytes: (count) => sha256(name).subarray(0, count),
      },
    }),
  });
  const { world, cluster } = scenario;
  const open = (host: SimHost, isClusterPort = false) => {
    const replies: string[] = [];
    const onClosed = (): void => void (client.isClosed = true);
    const connection = ClientConnection.open(world, world.random.stream("clients"), host, isClusterPort, {
      onReply: (reply) => void replies.push(shown(reply)),
      onBroken: onClosed,
      onDestroyed: onClosed,
    })!;
    const client = {
      isClosed: false,
      ask(command: string | readonly string[]): string {
        connection.send(encodeCommand(typeof command === "string" ? command.split(" ") : command));
        scenario.waitUntil("the reply", () => replies.length > 0, { msMax: 20_000 });
        return replies.shift()!;
      },
    };
    return client;
  };
  const awaitReady = (host: SimHost): void =>
    scenario.waitUntil("the start", () => host.node?.inspect().ready === true, { pollMs: 50, msMax: 30_000 });
  return { scenario, hosts: cluster.hosts as readonly [SimHost, SimHost, SimHost], open, awaitReady };
}

/** Returns a value other than the default for each name that accepts one, without a second name of the same parameter. */
function changedParameters(): [name: string, value: string][] {
  const { live, inert } = Settings.describe();
  const candidates = `7 2 yes no valkey allchannels hostname panic swapdb`.split(" ");
  const all = [...live, ...inert].map((setting): [string, [string, string]] => {
    const value = [...candidates, "900 1"].find(
      (text) => text !== setting.get() && typeof setting.accept(text) !== "string",
    );
    const name = setting.names.at(-1)!;
    // The test itself needs connections that stay open.
    return [setting.storedName!, [name, name === "timeout" || name === "maxclients" ? "600" : value!]];
  });
  return [...new Map(all).values()];
}

test("every parameter reaches all nodes, also those that are down or join later, and survives restarts", () => {
  const { scenario, hosts, open, awaitReady } = start("single");
  const pairs = changedParameters();
  const expectValues = (host: SimHost): void => {
    const reply = open(host).ask("CONFIG GET *");
    expect(pairs.filter(([name, value]) => !reply.includes(`"${name}" "${value}"`))).toEqual([]);
  };
  const [first, second, down] = hosts;
  down.process?.crash("power");
  scenario.runFor(3_000);
  expect(open(first).ask(["CONFIG", "SET", ...pairs.flat()])).toBe("OK");
  for (const host of [second, first]) expectValues(host);
  down.start();
  awaitReady(down);
  expectValues(down);

  const spare = scenario.cluster.spares[0]!;
  const claim = { certified: true, tokenHash: undefined, nowMs: 0 };
  scenario.changeMembers(first, (draft) => admitNode(draft, spare.info, claim));
  scenario.waitUntil("the admission", () => first.node!.map.nodes.has(spare.info.id));
  spare.plan = emptyMap(first.node!.map.clusterId);
  spare.start();
  awaitReady(spare);
  expectValues(spare);

  const all = [...hosts, spare];
  for (const host of all) host.process?.crash("power");
  for (const host of all) host.start();
  for (const host of all) awaitReady(host);
  for (const host of all) expectValues(host);
  expect(open(first).ask("CONFIG REWRITE")).toBe("OK");
});

test("CONFIG SET replies only when a slow node has the value", () => {
  const { scenario, hosts, open } = start("single");
  const slow = hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads !== true)!;
  const client = open(scenario.others(slow)[0]!);
  slow.process?.pause();
  scenario.world.after(300, () => slow.process?.resume());
  expect(client.ask("CONFIG SET timeout 600")).toBe("OK");
  expect(slow.node!.map.parameters?.["timeout"]?.value).toBe("600");
});

test("the cluster port and the other modes set one node, until CONFIG SET sets all again", () => {
  for (const mode of ["cluster", "standalone", "single"] as const) {
    const { hosts, open } = start(mode);
    const timeouts = (): string[] => hosts.map((host) => /\d+/.exec(open(host).ask("CONFIG GET timeout"))![0]);
    if (mode === "single") open(hosts[1]).ask("CONFIG SET timeout 0");
    expect(open(hosts[0], mode === "single").ask("CONFIG SET timeout 600")).toBe("OK");
    expect(timeouts()).toEqual(["600", "0", "0"]);
    if (mode !== "single") continue;
    open(hosts[1]).ask("CONFIG SET hz 20");
    expect(timeouts()).toEqual(["600", "0", "0"]);
    expect(open(hosts[0]).ask("CONFIG REWRITE")).toContain("timeout: 600");
    open(hosts[1]).ask("CONFIG SET timeout 0");
    expect(timeouts()).toEqual(["0", "0", "0"]);
  }
});

test("CONFIG RESETSTAT resets all nodes of a single server", () => {
  const { hosts, open } = start("single");
  const client = open(hosts[1]);
  client.ask("ECHO x");
  expect(client.ask("INFO commandstats")).toContain("cmdstat_echo");
  expect(open(hosts[0]).ask("CONFIG RESETSTAT")).toBe("OK");
  expect(client.ask("INFO commandstats")).not.toContain("cmdstat_echo");
});

const PORTS = (["single", "cluster"] as const).flatMap((mode) => [false, true].map((port) => [mode, port] as const));

test.each(PORTS)("in the mode %s (cluster port: %s), no id names a client of another node", (mode, isClusterPort) => {
  const { hosts, open } = start(mode);
  const clients = hosts.flatMap((host) => [open(host, isClusterPort), open(host, isClusterPort)]);
  const ids = clients.map((client) => client.ask("CLIENT ID"));
  expect(new Set(ids).size).toBe(ids.length);
  const isAccepted = ids.map((id) => clients[0]!.ask(`CLIENT TRACKING ON REDIRECT ${id}`) === "OK");
  expect(isAccepted).toEqual([true, true, false, false, false, false]);
});

test.each(PORTS)("in the mode %s (cluster port: %s), CLIENT KILL USER reaches all nodes", (mode, isClusterPort) => {
  const { scenario, hosts, open } = start(mode);
  const admin = open(hosts[0], isClusterPort);
  admin.ask("ACL SETUSER worker on nopass +ping");
  expect(admin.ask("CLIENT KILL USER worker")).toBe("0");
  const killWorkers = (): [reply: string, closed: boolean[]] => {
    const workers = hosts.map((host) => open(host));
    for (const worker of workers) expect(worker.ask("AUTH worker x")).toBe("OK");
    const reply = admin.ask("CLIENT KILL USER worker");
    scenario.runFor(50);
    return [reply, workers.map(({ isClosed }) => isClosed)];
  };
  expect(killWorkers()).toEqual(["3", [true, true, true]]);

  const missing = (names: string): unknown => expect.stringMatching(`INDETERMINATE .*may remain on ${names}\\.`);
  const silence = vi.spyOn(hosts[1].node!.components.peerClients, "onQuery").mockReturnValue();
  expect(killWorkers()).toEqual([missing(hosts[1].name), [true, false, true]]);
  silence.mockRestore();
  scenario.isolate(hosts[2]);
  scenario.runFor(10_000);
  expect(killWorkers()).toEqual([missing(hosts[2].name), [true, true, false]]);
  scenario.isolate(hosts[1]);
  scenario.runFor(10_000);
  expect(killWorkers()).toEqual([missing(`${hosts[1].name}, ${hosts[2].name}`), [true, false, false]]);
});

test("rules for databases wait for the upgrade from level 9", () => {
  const { scenario, hosts, open } = start("single", { newDirectoryLevels: LAST_RELEASE_DIRECTORY });
  const client = open(hosts[0]);
  expect(client.ask("ACL SETUSER b db=1")).toContain("SHERD_LEVEL_NOT_YET");
  expect(client.ask("ACL SETUSER b alldbs")).toContain("OK");
  hosts[0].process?.run(() => expect(hosts[0].node?.finishUpgrade([])).toBeUndefined());
  scenario.runFor(5_000);
  expect(client.ask("ACL SETUSER b db=1")).toContain("OK");
});
