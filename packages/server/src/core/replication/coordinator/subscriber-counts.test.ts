/** Scripts that count subscribers. The simulator's profile `subscriber-counts` covers the nodes that answer. */
import { expect, test, vi } from "vitest";
import type { SubscriberQuery } from "../../execution/commands/index.ts";
import { TestCluster } from "./testing/cluster.ts";

const evalOf = (text: string, name = "eval"): string[] => [name, text, "1", "k"];
const PUBLISH = evalOf("redis.call('incr', KEYS[1]) return redis.call('publish', 'c', 'm')");
const NUMSUB = "return redis.call('pubsub', 'NumSub', 'c', 'd')";
const sumOver = (channels: number, name = "i"): string[] =>
  evalOf(`local sum = redis.call('incr', KEYS[1]) - 1
    for i = 1, ${channels} do sum = sum + redis.call('publish', ${name}, 'm') end return sum`);

function start(subscribersOf: (query: SubscriberQuery) => number) {
  const cluster = new TestCluster(1);
  const asked = vi.fn(subscribersOf);
  cluster.subscribersOf = asked;
  return { cluster, asked };
}

test("a shard escalates a script that uses a count, without effect, and runs one that ignores it", () => {
  const cluster = new TestCluster(1);
  for (const job of [PUBLISH, evalOf(NUMSUB), evalOf(NUMSUB, "eval_ro")])
    expect(cluster.direct(job)).toContain("NEEDS COORDINATOR");
  expect(cluster.direct(evalOf("redis.call('publish', 'c', 'm') return redis.call('incr', KEYS[1])"))).toBe("1");
});

test("each command counts its own kind of subscriptions", () => {
  const counts = { channel: 1, channelAndPatterns: 2, shardChannel: 3 };
  const { cluster } = start(([kind, channel]) => (channel === "c" ? counts[kind] : 0));
  const call = (...words: string[]): string => cluster.run(["eval", "return redis.pcall(unpack(ARGV))", "0", ...words]);
  expect([call("publish", "c", "m"), call("spublish", "c", "m")]).toEqual(["2", "3"]);
  expect([call("pubsub", "numsub", "c", "d"), call("pubsub", "shardnumsub", "c"), call("pubsub", "numsub")]).toEqual([
    '["c" 1 "d" 0]',
    '["c" 3]',
    "[]",
  ]);
  expect(call("pubsub", "channels")).toContain("not allowed from script");
  expect(cluster.run({ exec: [["set", "k", "1"], PUBLISH, evalOf(NUMSUB, "eval_ro")] })).toBe('[OK 2 ["c" 1 "d" 0]]');
});

test("a script that ignores the result asks no node, even on the coordinator", () => {
  const { cluster, asked } = start(() => 1);
  expect(cluster.run(evalOf("redis.call('publish', 'c', 'm') return 1"))).toBe("1");
  expect(asked).not.toHaveBeenCalled();
});

test.each([
  ["many", sumOver(10_000), "10000", 4],
  ["random", sumOver(100, "math.random(1e9)"), "100", 2],
  ["timestamped", sumOver(3, "i .. redis.call('time')[2]"), "3", 3],
  [
    "until the first without subscribers,",
    evalOf("for i = 1, 999 do if redis.call('publish', i, 'm') == 0 then return i end end return 0"),
    "0",
    3,
  ],
])("%s channels need few rounds", (_, job, reply, roundsMax) => {
  const { cluster } = start(() => 1);
  expect(cluster.run(job)).toBe(reply);
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(roundsMax);
});

test.each([
  ["too many channels", sumOver(10_001)],
  ["ever new channels", sumOver(1e9, "math.random()")],
  ["too long names", sumOver(200, "i .. string.rep('x', 10000)")],
  ["too many channels in pcall", evalOf("for i = 1, 10001 do local _, n = pcall(redis.call, 'publish', i, 'm') end")],
])("a script with %s gets an error soon, and has no effect", (_, job) => {
  const { cluster } = start(() => 0);
  expect(cluster.run(job)).toMatch(/may count the subscribers of 10000 channels.*nothing was done/);
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(4);
  expect(cluster.direct("get k")).toBe("(nil)");
});

test("a subscriber who leaves for every count and returns for every check cannot starve a script", () => {
  let calls = 0;
  const { cluster } = start(() => calls++ % 2);
  expect([cluster.run(PUBLISH), cluster.direct("get k")]).toEqual(["1", '"1"']);
  expect(cluster.coordinator.counts.retries).toBe(1);
});
