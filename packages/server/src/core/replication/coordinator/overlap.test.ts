import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { FINISH, PREPARE_CODEC } from "../../execution/state-machine/index.ts";
import { type Job, type Parsed, parse, TestCluster } from "./testing/cluster.ts";

// With five shards, the keys a, b and c lie in three different ones.
const INCREMENTS = {
  exec: [
    ["incr", "a"],
    ["incr", "b"],
  ],
};
const SCRIPT_FLUSH_OPCODE = 211;
const shardOf = (cluster: TestCluster, key: string) => cluster.shardOf(slotOfKey(latin1Bytes(key)));
const inFlight = ({ messages }: TestCluster): string[] => messages.map(({ request }) => request.spec.name.slice(6));

function start(cluster: TestCluster, job: Job): { reply?: string } {
  const result: { reply?: string } = {};
  cluster.submit(parse(job) as Parsed, (reply) => (result.reply = shown(reply)));
  cluster.work();
  return result;
}

/** Returns a cluster that has committed INCREMENTS, and whose `finish` messages are in flight. */
function beforeFinish(): TestCluster {
  const cluster = new TestCluster(5);
  start(cluster, INCREMENTS);
  cluster.runUntilIdle(FINISH);
  return cluster;
}

/** Applies the `finish` messages, and returns a function that delivers their replies. */
function finishWithoutReplies(cluster: TestCluster): () => void {
  const held: (() => void)[] = [];
  for (const { group, request } of cluster.messages.splice(0)) {
    const complete: typeof request.complete = (reply) => void held.push(() => request.complete(reply));
    cluster.messages.push({ group, request: { ...request, complete } });
    cluster.deliver();
  }
  return () => {
    for (const deliver of held) deliver();
  };
}

test("a batch on cached rows sends its prepare right behind the previous finish", () => {
  const cluster = beforeFinish();
  const result = start(cluster, INCREMENTS);
  expect(inFlight(cluster)).toEqual(["finish", "finish", "prepare", "prepare"]);
  cluster.runUntilIdle();
  expect([result.reply, cluster.direct("get a")]).toEqual(["[2 2]", '"2"']);
  expect(cluster.coordinator.counts).toMatchObject({ rounds: 1, retries: 0 });
});

test("a batch that must lock waits for the previous finish", () => {
  const cluster = beforeFinish();
  const result = start(cluster, ["eval", "return {redis.call('incr', KEYS[1]), redis.call('dbsize')}", "1", "a"]);
  expect(inFlight(cluster)).toEqual(["finish", "finish"]);
  cluster.runUntilIdle();
  expect(result.reply).toBe("[2 2]");
});

test("a prepare that overtakes the previous finish costs a retry and loses nothing", () => {
  const cluster = beforeFinish();
  const result = start(cluster, INCREMENTS);
  cluster.messages.reverse();
  cluster.runUntilIdle();
  expect([result.reply, cluster.direct("get a"), cluster.coordinator.counts.retries]).toEqual(["[2 2]", '"2"', 1]);
});

test("a write between a finish and the next prepare is noticed, and later batches fetch", () => {
  const cluster = beforeFinish();
  const result = start(cluster, INCREMENTS);
  cluster.deliver();
  cluster.deliver();
  cluster.direct("set a 10");
  cluster.runUntilIdle();
  cluster.direct("set a 20");
  expect([result.reply, cluster.run(INCREMENTS)]).toEqual(["[11 2]", "[21 3]"]);
  expect(cluster.coordinator.counts.retries).toBe(1);
});

test("EXEC succeeds with a watched version that the coordinator has not learned yet", () => {
  const twin = beforeFinish();
  twin.runUntilIdle();
  start(twin, INCREMENTS);
  const { reads } = PREPARE_CODEC.decode(
    twin.messages.find(({ group }) => group === shardOf(twin, "a").group)!.request.args[0]!,
  );
  const cluster = beforeFinish();
  const deliverReplies = finishWithoutReplies(cluster);
  const result = start(cluster, { ...INCREMENTS, watched: { a: reads[0]!.version } });
  cluster.runUntilIdle();
  deliverReplies();
  cluster.runUntilIdle();
  expect(result.reply).toBe("[2 2]");
});

test("a full disk rejects the prepare, and not the finish before it", () => {
  const cluster = beforeFinish();
  cluster.failures.set(shardOf(cluster, "b").group, ({ flags }) => (flags.includes("denyoom") ? "MISCONF" : undefined));
  const result = start(cluster, INCREMENTS);
  cluster.runUntilIdle();
  expect([result.reply, cluster.direct("get b")]).toEqual([expect.stringContaining("MISCONF"), '"1"']);
});

test("the prepare of a batch without a fetch notices that a script is gone", () => {
  const cluster = new TestCluster(5);
  const text = "return redis.call('incr', KEYS[1]) + redis.call('incr', KEYS[2])";
  const call = ["evalsha", createHash("sha1").update(text).digest("hex"), "2", "a", "b"];
  cluster.run(["eval", text, "2", "a", "b"]);
  expect([cluster.run(call), cluster.run(call)]).toEqual(["4", "6"]);
  shardOf(cluster, "a").apply(SCRIPT_FLUSH_OPCODE, slot(0), []);
  expect(cluster.run(call)).toContain("NOSCRIPT");
  expect(cluster.coordinator.counts.retries).toBe(1);
});

test("a batch without a fetch does not run at a time that a shard has long passed", () => {
  const cluster = beforeFinish();
  cluster.runUntilIdle();
  cluster.clock.nowMs += 500;
  cluster.direct("set {a}other 1");
  cluster.clock.nowMs -= 500;
  cluster.run({ exec: [...INCREMENTS.exec, ["pexpire", "a", "100"]] });
  expect(cluster.direct("pttl a")).toBe("100");
});
