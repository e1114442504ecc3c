import { expect, test } from "vitest";
import { groupId, LEADER_WAIT_MS, LEVEL_3, LEVEL_4, slot } from "../../base/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { encodeLevel, FETCH, Opcode } from "../../execution/state-machine/index.ts";
import { parse, TestCluster } from "./testing/cluster.ts";
import type { TestShard } from "./testing/shard.ts";

/** The key `b` is in the first shard, and `a` in the second. */
function atLevel3(): [TestCluster, TestShard, TestShard] {
  const cluster = new TestCluster(2, undefined, undefined, LEVEL_3);
  return [cluster, ...(cluster.shards as [TestShard, TestShard])];
}

function raise(cluster: TestCluster, ...shards: TestShard[]): void {
  for (const shard of shards) shard.apply(Opcode.level, slot(0), [encodeLevel(LEVEL_4), new Uint8Array(8)]);
  cluster.coordinator.tick();
  cluster.runUntilIdle();
}

function submit(cluster: TestCluster, line: string): string[] {
  const replies: string[] = [];
  cluster.submit(parse(line.split(" "))!, (reply) => replies.push(shown(reply)));
  return replies;
}

/** Only a hash that was written at level 4 is in insertion order. */
const FIELDS = "1 v 2 v 3 v 4 v 5 v 6 v";
const IN_ORDER = '["1" "2" "3" "4" "5" "6"]';

test("a batch follows the coordinator's level, and raising a level keeps the hash seeds", () => {
  const [cluster, ...shards] = atLevel3();
  cluster.run(`hset a ${FIELDS}`);
  expect(cluster.direct("hkeys a")).not.toBe(IN_ORDER);
  raise(cluster, cluster.own, ...shards);
  expect(cluster.direct(`hset a ${FIELDS}`)).toBe("0");
  cluster.run(`hset b ${FIELDS}`);
  expect(cluster.direct("hkeys b")).toBe(IN_ORDER);
});

test("a batch starts again if the level rises while it fetches rows", () => {
  const [cluster, ...shards] = atLevel3();
  submit(cluster, `hset a ${FIELDS}`);
  cluster.runUntilIdle(FETCH);
  raise(cluster, cluster.own, ...shards);
  expect(cluster.direct("hkeys a")).toBe(IN_ORDER);
});

test("a batch waits for a shard that is below the coordinator's level", () => {
  const [cluster, first, second] = atLevel3();
  raise(cluster, cluster.own, first);
  cluster.direct(`hset b ${FIELDS}`);
  const replies = submit(cluster, "rename b a");
  cluster.runUntilIdle();
  expect(replies).toEqual([]);
  raise(cluster, second);
  expect(replies).toEqual(["OK"]);
  expect(cluster.direct("hkeys a")).toBe(IN_ORDER);
});

test("a shard that stays behind counts as down, and does not hold up the others", () => {
  const [cluster, first] = atLevel3();
  raise(cluster, cluster.own, first);
  const replies = submit(cluster, "incr a");
  cluster.runUntilIdle();
  cluster.clock.nowMs += LEADER_WAIT_MS;
  cluster.coordinator.tick();
  expect(cluster.run("incr b")).toBe("1");
  expect(replies).toEqual([expect.stringContaining("CLUSTERDOWN")]);
});

test("slots do not move to a shard of a lower level", () => {
  const [cluster, first, second] = atLevel3();
  raise(cluster, cluster.own, first);
  cluster.direct(`hset b ${FIELDS}`);
  const before = second.machine.applied.index;
  cluster.reshard([{ from: 0, to: 16_383, group: groupId(2) }]);
  cluster.runUntilIdle();
  expect(second.machine.applied.index).toBe(before);
  raise(cluster, second);
  cluster.finishMoves();
  expect(cluster.direct("hkeys b")).toBe(IN_ORDER);
});
