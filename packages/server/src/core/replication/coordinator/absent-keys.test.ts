import { expect, test } from "vitest";
import { groupId, latin1Bytes } from "../../base/index.ts";
import { slotOfKey, transactions } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { type Job, parse, TestCluster } from "./testing/cluster.ts";

test("WATCH notices a key that existed only while its slot was in another shard", () => {
  const cluster = new TestCluster(2);
  const key = latin1Bytes("a");
  const at = slotOfKey(key);
  const watch = (): string => shown(cluster.shardOf(at).read(transactions.watch, at, [key])!);
  const moveTo = (group: number): void => {
    cluster.reshard([{ from: at, to: at, group: groupId(group) }]);
    cluster.finishMoves();
  };
  const first = watch();
  moveTo(1);
  cluster.direct("set a 1");
  cluster.direct("del a");
  moveTo(2);
  const second = watch();
  expect(second).not.toBe(first);
  expect(watch()).toBe(second);
});

const exec = (...lines: readonly string[]): Job => ({ exec: lines.map((line) => line.split(" ")) });
const SCRIPT = "eval redis.call('set','a',1)redis.call('del','a') 1 a";

/** Returns whether WATCH notices the jobs, first if `a` has no row, and then if its row has expired. */
const noticed = (jobs: readonly Job[], isCoordinated: boolean): boolean[] =>
  [false, true].map((hasExpired) => {
    const cluster = new TestCluster(2);
    const key = latin1Bytes("a");
    const shard = cluster.shardOf(slotOfKey(key));
    const watch = (): string => shown(shard.read(transactions.watch, slotOfKey(key), [key])!);
    if (hasExpired) cluster.direct("set a 1 px 1");
    cluster.clock.nowMs += 10;
    cluster.direct("set {a}time 1");
    const first = watch();
    const replies: string[] = [];
    for (const job of jobs) {
      const parsed = parse(job)!;
      if (isCoordinated) cluster.submit(parsed, (reply) => replies.push(shown(reply)));
      else replies.push(shown(shard.apply(parsed.spec.opcode, parsed.slot, parsed.args)));
    }
    cluster.runUntilIdle();
    expect(replies.filter((reply) => !reply.includes("error"))).toHaveLength(jobs.length);
    expect(cluster.direct("exists a")).toBe("0");
    return watch() !== first;
  });

test.each<[string, Job[], boolean]>([
  ["a transaction", [exec("set a 1", "del a")], true],
  ["a list that is emptied", [exec("rpush a 1", "lpop a")], true],
  ["a key that is renamed", [exec("set a 1", "rename a {a}b")], true],
  ["a script", [SCRIPT.split(" ")], true],
  ["a script in a transaction", [exec(SCRIPT, "del a")], true],
  ["two requests", [exec("set a 1"), exec("del a")], true],
  ["a deletion alone", [exec("del a", "set {a}b 1")], false],
])("WATCH of a missing key, and %s", (_, jobs, isNoticed) => {
  expect(noticed(jobs, false), "on the shard").toEqual([isNoticed, isNoticed]);
  expect(noticed(jobs, true), "on the coordinator").toEqual([isNoticed, isNoticed]);
});

test("WATCH of a missing key notices FLUSHALL only if the key was created before it", () => {
  const flush = "eval redis.call('flushall') 0";
  expect(noticed([exec("set a 1", flush)], true)).toEqual([true, true]);
  expect(noticed([exec("set a 1"), exec("get a", flush)], true)).toEqual([true, true]);
  expect(noticed([exec("set b 1", flush)], true)).toEqual([false, false]);
});
