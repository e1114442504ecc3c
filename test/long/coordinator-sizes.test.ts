/** Long keys and large rows cause bounded work on the coordinator. */
import { expect, test, vi } from "vitest";
import { KEY_BYTES_MAX, twoPhaseCommitWorkOf } from "../../packages/server/src/core/base/index.ts";
import { WorkMeter } from "../../packages/server/src/core/execution/admission/index.ts";
import { FETCH, LISTED_LONG_KEYS_BYTES_MAX } from "../../packages/server/src/core/execution/state-machine/index.ts";
import {
  type Parsed,
  parse,
  TestCluster,
} from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";

const MIB = 1024 * 1024;
const longKey = (number: number): string => `${number}`.padEnd(KEY_BYTES_MAX, "k");

test("a script cannot list more long keys than the limit, on a shard or on the coordinator", () => {
  const cluster = new TestCluster(1);
  const count = LISTED_LONG_KEYS_BYTES_MAX / KEY_BYTES_MAX;
  for (let number = 0; number <= count; number += 1) cluster.direct(["set", longKey(number), "v"]);
  const list = ["eval", "redis.call('incr', 'runs') return #redis.call('keys', 'r*')", "0"];
  for (const reply of [cluster.direct(list), cluster.run(list)]) expect(reply).toContain("longer than 1024 bytes");
  expect(cluster.direct("get runs")).toBe("(nil)");
  cluster.direct(["del", longKey(0)]);
  expect(cluster.direct(list)).toBe("1");
});

test("no Map or Set is indexed by a string that V8 hashes by its length alone", () => {
  const cluster = new TestCluster(2);
  const spies = [vi.spyOn(Map.prototype, "set"), vi.spyOn(Set.prototype, "add")];
  const reply = cluster.run({
    exec: [
      ["mset", longKey(1), "v".repeat(5_000), longKey(2), "v"],
      ["eval", "return #redis.call('keys', '*')", "0"],
    ],
  });
  const length = cluster.run(["eval", "return #redis.call('get', KEYS[1])", "1", longKey(1)]);
  const keys = spies.flatMap((spy) => spy.mock.calls.map(([key]) => key));
  vi.restoreAllMocks();
  expect([reply, length]).toEqual(["[OK 2]", "5000"]);
  expect(keys.filter((key) => typeof key === "string" && key.length >= 16_384).length).toBe(0);
});

test("requests whose rows exceed the cache are not fetched again for every batch", () => {
  const [cluster, count] = [new TestCluster(1, undefined, 64 * MIB), 64];
  for (let number = 0; number < count; number += 1) cluster.direct(["set", `k${number}`, "v".repeat(2 * MIB)]);
  const shard = cluster.shards[0]!;
  const read = shard.read.bind(shard);
  let [fetchedBytes, replies] = [0, 0];
  shard.read = (spec, ...rest) => {
    const reply = read(spec, ...rest);
    if (spec === FETCH && reply?.type === "bulk") fetchedBytes += reply.bytes.length;
    return reply;
  };
  for (let number = 0; number < count; number += 1) {
    cluster.submit(parse(["get", `k${number}`]) as Parsed, ({ type }) => (replies += type === "bulk" ? 1 : 0));
  }
  cluster.runUntilIdle();
  expect(replies).toBe(count);
  expect(fetchedBytes / (count * 2 * MIB)).toBeLessThan(2.5);
});

test("a command that finds one missing page per run needs few rounds for a thousand pages", () => {
  const cluster = new TestCluster(2);
  for (let from = 0; from < 20_000; from += 5_000) {
    const members = Array.from({ length: 5_000 }, (_, at) => ["1", `${from + at}`.padEnd(200, "m")]);
    cluster.direct(["zadd", "a", ...members.flat()]);
  }
  cluster.direct("sadd b other");
  expect(cluster.run("zunionstore c 2 a b")).toBe("20001");
  expect(cluster.coordinator.counts.rounds).toBeLessThan(13);
});

// A node that works for long without reporting it sends no busy notice, and its shards elect other leaders.
test("each step of two-phase commit announces its work on many keys before it begins", () => {
  const [cluster, keys] = [new TestCluster(1), 1_000];
  const add = vi.spyOn(WorkMeter.prototype, "add");
  const announces = (step: () => void): boolean => {
    add.mockClear();
    step();
    return add.mock.calls.some(([bytes]) => bytes >= twoPhaseCommitWorkOf(keys));
  };
  const pairs = Array.from({ length: keys }, (_, number) => [`k${number}`, "v"]);
  cluster.submit(parse(["mset", ...pairs.flat()]) as Parsed, () => undefined);
  const steps: string[] = [];
  while (cluster.direct("get k0") !== '"v"') {
    const isAnnounced = announces(() => cluster.work());
    const name = cluster.messages[0]?.request.spec.name;
    if (isAnnounced) steps.push(`send ${name}`);
    if (announces(() => cluster.deliver())) steps.push(`apply ${name}`);
  }
  vi.restoreAllMocks();
  expect(steps).toEqual([
    "send batch.fetch",
    "send batch.prepare",
    "apply batch.prepare",
    "send batch.finish",
    "apply batch.finish",
  ]);
});
