import { admitNode, drainNode, emptyMap } from "sherd/core/replication/cluster";
import { expect, test, vi } from "vitest";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

const healthOf = ({ node }: SimHost) => node!.components.diskMonitor.health;

function stall(scenario: Scenario, hosts: readonly SimHost[]): void {
  for (const { disk } of hosts) disk.operations.delays.set("file system call", () => Number.POSITIVE_INFINITY);
  scenario.waitUntil("the stall", () => hosts.every((host) => healthOf(host).state !== "ok"));
}

test.each<[string, (leader: SimHost) => void]>([
  ["is slow", ({ disk }) => disk.operations.delays.set("WAL write", () => 300)],
  ["shuts down", ({ node, process }) => process!.run(() => node!.beginShutdown())],
])("a leader that %s gives way to healthy nodes that are still in their backoff", (_name, begin) => {
  const scenario = new Scenario(2_000n);
  const leader = scenario.leader();
  const others = scenario.others(leader);
  for (const healthyMs of [16_000, 31_000, 16_000]) {
    stall(scenario, others);
    for (const host of others) host.heal();
    scenario.runFor(healthyMs);
  }
  scenario.send(leader, "set", "key");
  scenario.runFor(100);
  expect(scenario.leader().name).toBe(leader.name);
  begin(leader);
  for (let writes = 0; writes < 40; writes += 1) {
    scenario.send(others[0]!, "set", "key");
    scenario.runFor(500);
  }
  expect(scenario.leader().name).not.toBe(leader.name);
  expect(healthOf(scenario.leader()).backoffMs).toBeGreaterThan(0);
});

test.each([0, 1])("a leader can be drained while the disk of follower %i is stuck", (follower) => {
  const scenario = new Scenario(2_000n, { spares: 1 });
  const leader = scenario.leader();
  const [joining] = scenario.cluster.spares as [SimHost];
  stall(scenario, [scenario.others(leader)[follower]!]);
  const certified = { certified: true, tokenHash: undefined, nowMs: 0 };
  scenario.changeMembers(leader, (draft) => admitNode(draft, joining.info, certified));
  scenario.waitUntil("the new node is in the map", () => leader.node!.map.nodes.has(joining.info.id));
  joining.plan = emptyMap(leader.node!.map.clusterId);
  joining.start();
  scenario.changeMembers(leader, (draft) => drainNode(draft, leader.name, "removed"));
  scenario.runFor(30_000);
  expect(joining.node!.map.nodes.has(leader.info.id)).toBe(false);
});

test("a long sync after heavy writing moves no leader", () => {
  const scenario = new Scenario(2_000n);
  const leader = scenario.leader();
  vi.spyOn(leader.node!.log, "loadAllowanceMs", "get").mockReturnValue(5_000);
  leader.disk.operations.begin("store sync", () => undefined);
  scenario.runFor(4_500);
  expect(scenario.leader().name).toBe(leader.name);
  scenario.runFor(2_500);
  expect(scenario.leader().name).not.toBe(leader.name);
});

test("a leader does not count on a follower whose disk is stuck", () => {
  const scenario = new Scenario(2_000n);
  const leader = scenario.leader();
  const follower = scenario.others(leader)[0]!;
  const cause = () =>
    leader
      .node!.inspect()
      .quorumRisks()
      .find(({ group, domain }) => group === scenario.group && domain === "node")!.risk?.cause;
  stall(scenario, [follower]);
  scenario.runFor(4_000);
  expect(cause()).toBe("outage");
  follower.heal();
  scenario.runFor(2_000);
  expect(cause()).toBeUndefined();
});

test("a former leader whose store hangs forwards writes once its own proposals have timed out", () => {
  const scenario = new Scenario(2_000n, {
    sizes: {
      store: { cacheBytesMax: 16_384, memtableBytesMax: 131_072, flushBytes: 32_768 },
    },
  });
  const leader = scenario.leader();
  const write = (kind: "set" | "append") =>
    Array.from({ length: 64 }, (_, at) => {
      const operation = scenario.send(leader, kind, `key:${at}`, false, 2_000);
      scenario.runFor(250);
      return operation;
    });
  write("set");
  leader.disk.operations.delays.set("store read", () => Number.POSITIVE_INFINITY);
  const outcomes = write("append").map(({ outcome }) => outcome);
  expect(healthOf(leader).state).toBe("stuck");
  expect(outcomes).toContain("unknown");
  expect(new Set(outcomes.slice(-8))).toEqual(new Set(["done"]));
});
