import { encodeCommand, keySlot } from "@sherd/client/protocol";
import { type GroupId, LEADER_WAIT_MS, latin1Bytes, slot } from "sherd/core/base";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { expect, onTestFinished, test, vi } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { NEARLY_FULL_BYTES } from "./faults/disk-faults.ts";
import type { SimHost } from "./node/index.ts";
import { error, sharedSite } from "./testing/lane-scenario.ts";
import { type Line, ProxiedSite, ProxyScenario } from "./testing/proxy-scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

/** A transfer begins in the next tick, and forwarded writes are sent again a tick later. */
const PAUSE_MS_MAX = 300;
const SESSION_BASE = 2 ** 32;
const INCR = "return redis.call('incr', KEYS[1])";

const threeShards = sharedSite(3);

/** Returns at the moment when the node notices, so that it still leads. */
function fill(site: ProxiedSite, { disk, node }: SimHost): void {
  disk.capacityBytes = disk.usedBytes() + NEARLY_FULL_BYTES;
  site.waitUntil("the node notices", () => node!.diskFull);
  onTestFinished(() => {
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    site.scenario.runFor(2_000);
  });
}

function leaderOfKey({ hosts, scenario }: ProxiedSite, key: string): SimHost {
  return scenario.leaderOf(hosts[0]!.node!.shardOf(slot(keySlot(latin1Bytes(key)))) as GroupId);
}

/** Each of these increments the key, and has the new value in its last reply. */
const INCREMENTS: Readonly<Record<string, (key: string) => Line[]>> = {
  command: (key) => [`INCR ${key}`],
  script: (key) => [["EVAL", INCR, "1", key]],
  transaction: (key) => ["MULTI", `INCR ${key}`, "EXEC"],
  "cross-shard script": (key) => [["EVAL", INCR, "2", key, `{b}${key}`]],
  "cross-shard transaction": (key) => ["MULTI", `DEL {b}${key}`, `INCR ${key}`, "EXEC"],
};

test.each<[string, (run: ProxyScenario) => SimHost]>([
  ["the shard's leader", ({ site }) => leaderOfKey(site, "{a}")],
  ["the coordinator", ({ site, node }) => site.scenario.leaderOf(coordinatorOf(node.node!.map) as GroupId)],
  ["the proxy's node", ({ node }) => node],
])("if only the disk of %s is nearly full, every write runs once and in order after a pause", (_, victimOf) => {
  const site = threeShards();
  const run = new ProxyScenario(site);
  onTestFinished(() => run.close());
  const clients = Object.entries(INCREMENTS).flatMap(([kind, increment]) =>
    [run.connect(), ...site.hosts.map((host) => site.direct(host))].map((client, at) => {
      const key = `{a}${kind.replaceAll(" ", "-")}-${at}`;
      const once = increment(key);
      client.ask(...once);
      // The DEL needs no space, and must not overtake the writes that wait.
      return { client, key, lines: [...once, `GET ${key}`, ...once, `DEL ${key}`, ...once, `GET ${key}`], once };
    }),
  );
  fill(site, victimOf(run));
  for (const { client, lines } of clients) client.send(...lines);
  for (const { client, key, lines, once } of clients) {
    const replies = client.take(lines.length, LEADER_WAIT_MS);
    const errors = replies.filter((reply) => reply.includes("-"));
    expect([errors, replies[once.length], replies.at(-1)], key).toEqual([[], "2", "1"]);
  }
});

test("a write in a client's session waits on the full node, and the cluster port redirects to the new leader", () => {
  const site = threeShards();
  const { world } = site;
  const leader = leaderOfKey(site, "{a}");
  const client = site.direct(leader);
  const [session] = client.ask(`SHERD.OPEN {a}n ${SESSION_BASE}`);
  const once = `SHERD.ONCE ${session} ${SESSION_BASE + 1} ${SESSION_BASE + 1} INCR {a}n`;
  const redirected: string[] = [];
  const clusterClient = ClientConnection.open(world, world.random.stream("clients"), leader, true, {
    onReply: (reply) => void redirected.push(shown(reply)),
    onBroken: () => undefined,
  })!;
  fill(site, leader);
  clusterClient.send(encodeCommand(["INCR", "{a}n"]));
  client.send(once);
  expect([...client.take(1, PAUSE_MS_MAX), ...client.ask(once, "GET {a}n")]).toEqual(["1", "1", "1"]);
  expect(redirected).toEqual([expect.stringContaining("MOVED")]);
  clusterClient.close();
});

test("a leader refuses without a pause if the only node with space is down", () => {
  const site = new ProxiedSite(1);
  const leader = site.scenario.leader();
  const [full, down] = site.scenario.others(leader) as [SimHost, SimHost];
  fill(site, full);
  down.process?.crash("process");
  site.scenario.runFor(1_000);
  fill(site, leader);
  const client = site.direct(leader);
  client.send("SET k v", "DEL k");
  expect(client.take(2, 20)).toEqual([error("MISCONF"), "0"]);
});

test("a leader whose transfers fail holds writes only once, and goes on trying", () => {
  const site = new ProxiedSite(1);
  const { scenario } = site;
  const leader = scenario.leader();
  const transfers = vi.spyOn(leader.node!.raft, "transferLeader").mockReturnValue();
  const clients = site.hosts.map((host) => site.direct(host));
  fill(site, leader);
  for (const client of clients) client.send("INCR n", "DEL other");
  for (const client of clients) expect(client.take(2, LEADER_WAIT_MS)).toEqual([error("MISCONF"), "0"]);
  for (const client of clients) client.send("INCR n");
  for (const client of clients) expect(client.take(1, 20)).toEqual([error("MISCONF")]);

  transfers.mockRestore();
  site.waitUntil("another leader", () => scenario.leaders().some((host) => host !== leader), { msMax: 1_000 });
  expect(clients.flatMap((client) => client.ask("INCR n"))).toEqual(["1", "2", "3"]);
});
