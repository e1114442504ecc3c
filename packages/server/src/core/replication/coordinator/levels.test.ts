import { expect, test } from "vitest";
import { groupId, LEADER_WAIT_MS, LEVEL_NEWEST, LEVEL_SERVED_MIN, slot } from "../../base/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { encodeLevel, FETCH, Opcode } from "../../execution/state-machine/index.ts";
import { parse, TestCluster } from "./testing/cluster.ts";
import type { TestShard } from "./testing/shard.ts";

/** The key `b` is in the first shard, and `a` in the second. */
function beforeUpgrade(): [TestCluster, TestShard, TestShard] {
  const cluster = new TestCluster(2, undefined, undefined, LEVEL_SERVED_MIN);
  return [cluster, ...(cluster.shards as [TestShard, TestShard])];
}

function raise(cluster: TestCluster, ...shards: TestShard[]): void {
  for (const shard of shards) shard.apply(Opcode.level, slot(0), [encodeLevel(LEVEL_NEWEST), new Uint8Array(8)]);
  cluster.coordinator.tick();
  cluster.runUntilIdle();
}

function submit(cluster: TestCluster, line: string | string[]): string[] {
  const replies: string[] = [];
  cluster.submit(parse(typeof line === "string" ? line.split(" ") : line)!, (reply) => replies.push(shown(reply)));
  return replies;
}

/** Only the newest level puts ERR before this error of a script. */
const SCRIPT = ["eval", "redis.call('incr', KEYS[1]) return redis.error_reply('TRYAGAIN x')", "1", "a"];
const MASKED = "ERR TRYAGAIN";

test("a batch follows the coordinator's level, and raising a level keeps the hash seeds", () => {
  const [cluster, ...shards] = beforeUpgrade();
  const fields = Array.from({ length: 200 }, (_, at) => `${at} v`).join(" ");
  cluster.run(`hset b ${fields}`);
  expect(cluster.run(SCRIPT)).not.toContain(MASKED);
  raise(cluster, cluster.own, ...shards);
  expect(cluster.direct(`hset b ${fields}`)).toBe("0");
  expect(cluster.run(SCRIPT)).toContain(MASKED);
});

test("a batch starts again if the level rises while it fetches rows", () => {
  const [cluster, ...shards] = beforeUpgrade();
  const replies = submit(cluster, SCRIPT);
  cluster.runUntilIdle(FETCH);
  raise(cluster, cluster.own, ...shards);
  expect(replies).toEqual([expect.stringContaining(MASKED)]);
});

test("a batch waits for a shard that is below the coordinator's level", () => {
  const [cluster, first, second] = beforeUpgrade();
  raise(cluster, cluster.own, first);
  cluster.direct("hset b f v");
  const replies = submit(cluster, "rename b a");
  cluster.runUntilIdle();
  expect(replies).toEqual([]);
  raise(cluster, second);
  expect(replies).toEqual(["OK"]);
  expect(cluster.direct("hkeys a")).toBe('["f"]');
});

test("a shard that stays behind counts as down, and does not hold up the others", () => {
  const [cluster, first] = beforeUpgrade();
  raise(cluster, cluster.own, first);
  const replies = submit(cluster, "incr a");
  cluster.runUntilIdle();
  cluster.clock.nowMs += LEADER_WAIT_MS;
  cluster.coordinator.tick();
  expect(cluster.run("incr b")).toBe("1");
  expect(replies).toEqual([expect.stringContaining("CLUSTERDOWN")]);
});

test("slots do not move to a shard of a lower level", () => {
  const [cluster, first, second] = beforeUpgrade();
  raise(cluster, cluster.own, first);
  cluster.direct("hset b f v");
  const before = second.machine.applied.index;
  cluster.reshard([{ from: 0, to: 16_383, group: groupId(2) }]);
  cluster.runUntilIdle();
  expect(second.machine.applied.index).toBe(before);
  raise(cluster, second);
  cluster.finishMoves();
  expect(cluster.direct("hkeys b")).toBe('["f"]');
});

test("a new leader does not coordinate before its group has a served level", () => {
  const cluster = new TestCluster(2);
  cluster.hasServedLevel = false;
  cluster.failOver();
  cluster.coordinator.runIteration();
  expect([cluster.coordinator.canSubmit, cluster.messages]).toEqual([false, []]);
  cluster.hasServedLevel = true;
  cluster.runUntilIdle();
  expect(cluster.coordinator.canSubmit).toBe(true);
});
