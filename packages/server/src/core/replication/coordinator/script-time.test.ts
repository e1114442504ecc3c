import { expect, test } from "vitest";
import { groupId, latin1Bytes } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";

// The clock of a test cluster stands still. With two shards, the keys a and b lie in different ones.
const NOW_US = 1_000_000_000;
const READ = "local time = redis.call('time') local us = time[1] * 1e6 + time[2] ";
const TIME = `${READ} redis.call('set', KEYS[1], us) return us`;
const onA = ["eval", TIME, "1", "a"];
const onBoth = ["eval", `redis.call('incr', KEYS[2]) ${TIME}`, "2", "a", "b"];
const offsetsOf = (...replies: string[]): number[] => replies.map((reply) => Number(reply) - NOW_US);
const shardOfA = (cluster: TestCluster) => cluster.shardOf(slotOfKey(latin1Bytes("a")));

test("a shard gives even microseconds and the coordinator odd ones, also after a restart and a failover", () => {
  const cluster = new TestCluster(2);
  const before = [cluster.direct(onA), cluster.run(onBoth), cluster.direct(onA), cluster.run(onBoth)];
  for (const shard of [...cluster.shards, cluster.own]) shard.restart();
  cluster.failOver();
  expect(offsetsOf(...before, cluster.direct(onA), cluster.run(onBoth))).toEqual([0, 1, 2, 3, 4, 5]);
  cluster.clock.nowMs += 1;
  expect(offsetsOf(cluster.direct(onA), cluster.run(onBoth))).toEqual([1_000, 1_001]);
});

test("a run has one time, and each script of a transaction has its own", () => {
  const cluster = new TestCluster(2);
  const twice = ["eval", "return redis.call('time')[2] - redis.call('time')[2]", "1", "a"];
  expect(cluster.direct(twice)).toBe("0");
  const { spec, slot, args } = parse({ exec: [onA, onA] }) as Parsed;
  expect(shown(shardOfA(cluster).apply(spec.opcode, slot, args))).toBe(`[${NOW_US + 2} ${NOW_US + 4}]`);
  expect(cluster.run({ exec: [onBoth, onBoth] })).toBe(`[${NOW_US + 1} ${NOW_US + 3}]`);
  expect(offsetsOf(cluster.direct(onA), cluster.run(onBoth))).toEqual([6, 5]);
});

test("only a logged run that reads the time and commits advances it", () => {
  const cluster = new TestCluster(2);
  const read = ["eval_ro", `${READ} return us`, "1", "a"];
  expect(offsetsOf(cluster.direct(onA), cluster.direct(read), cluster.direct(read))).toEqual([0, 2, 4]);
  cluster.direct(["eval", "return redis.call('incr', KEYS[1])", "1", "a"]);
  // This script is escalated. The next one restarts, because its row is no longer cached.
  cluster.direct(["eval", `${READ} return redis.call('get', 'b')`, "1", "a"]);
  shardOfA(cluster).restart();
  expect(offsetsOf(cluster.direct(["eval", `${READ} redis.call('get', KEYS[1]) return us`, "1", "a"]))).toEqual([2]);
});

test("the scripts of a batch keep their times in all its passes", () => {
  const cluster = new TestCluster(2);
  for (const offset of [1, 3, 5]) cluster.direct(["set", `at:${offset}`, `was ${offset}`]);
  const byTime = parse(["eval", "return redis.call('getdel', 'at:' .. redis.call('time')[2])", "2", "a", "b"]);
  const replies: string[] = [];
  for (let count = 0; count < 3; count += 1) cluster.submit(byTime as Parsed, (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle();
  expect(replies).toEqual(['"was 1"', '"was 3"', '"was 5"']);
});

test("a key's times go on rising in the shard to which its slot moves", () => {
  const cluster = new TestCluster(2);
  // Log time stays ahead of the clock until the move has ended.
  cluster.clock.nowMs += 1_000;
  const before = [cluster.direct(onA), cluster.direct(onA)];
  cluster.clock.nowMs -= 1_000;
  const slot = slotOfKey(latin1Bytes("a"));
  cluster.reshard([{ from: slot, to: slot, group: groupId(1) }]);
  cluster.finishMoves();
  expect(shardOfA(cluster).group).toBe(1);
  expect(offsetsOf(...before, cluster.direct(onA))).toEqual([1_000_000, 1_000_002, 1_000_004]);
});
