import { expect, onTestFinished, test, vi } from "vitest";
import { shown } from "../../execution/commands/testing/rows.ts";
import { BatchFetches, CrossShardBatch } from "../../execution/cross-shard/index.ts";
import { FETCH, FETCH_CODEC } from "../../execution/state-machine/index.ts";
import { parse, TestCluster } from "./testing/cluster.ts";

const MIB = 1024 * 1024;
const clusterWith = (batchBytesMax: number) => new TestCluster(3, undefined, batchBytesMax, undefined, 2_500);

test("a search for a key that does not exist ends long before it fills a large memory budget", () => {
  const cluster = clusterWith(256 * MIB);
  const text = "repeat local i = redis.call('incr', 'counter') until redis.call('exists', 'k' .. i) == 1";
  const replies: string[] = [];
  for (const job of [
    ["incr", "a"],
    ["eval", text, "0"],
    ["incr", "a"],
  ])
    cluster.submit(parse(job)!, (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle();
  expect(replies).toEqual(["1", expect.stringContaining("2500 keys in a row that do not exist"), "2"]);
  expect(cluster.direct("get counter")).toBe("(nil)");
});

test.each([
  ["finds a key on the way", "set k2000 x", ""],
  ["writes a key on the way", "del other", "if i == 2000 then redis.call('set', 'other', 1) end"],
  [
    "can take the names from a value",
    `set names ${"n".repeat(2_000)}`,
    "if i == 1 then redis.call('get', 'names') end",
  ],
])("a script may look up more absent keys if it %s", (_, setup, step) => {
  const cluster = clusterWith(1024 * MIB);
  cluster.direct(setup);
  const text = `for i = 1, 4000 do redis.call('exists', 'k' .. i) ${step} end return 1`;
  expect(cluster.run(["eval", text, "0"])).toBe("1");
});

test("a script takes the batch's memory in steps, between which the node can make room", () => {
  const cluster = new TestCluster(3, undefined, 96 * MIB);
  const beginRound = vi.spyOn(BatchFetches.prototype, "beginRound");
  const keysByRound = new Map<number, number>();
  for (const shard of cluster.shards) {
    const read = shard.read.bind(shard);
    shard.read = (spec, slot, args) => {
      const round = beginRound.mock.calls.length;
      if (spec === FETCH)
        keysByRound.set(round, (keysByRound.get(round) ?? 0) + FETCH_CODEC.decode(args[0]!).keys.length);
      return read(spec, slot, args);
    };
  }
  const reply = cluster.run([
    "eval",
    "local names = {} for i = 1, 2000 do names[i] = i .. ARGV[1] end for db = 0, 15 do redis.call('select', db) for i = 1, 2000 do redis.call('exists', names[i]) end end return 1",
    "0",
    "k".repeat(2_000),
  ]);
  beginRound.mockRestore();
  expect(reply).toBe("1");
  expect(keysByRound.size).toBeGreaterThan(0);
  expect(Math.max(...keysByRound.values()) * 2_384).toBeLessThan(32 * MIB);
});

test("after a pass that has blocked the node, the next pass waits", () => {
  const cluster = clusterWith(256 * MIB);
  cluster.direct("set pointer target");
  cluster.direct("set target found");
  const { runPass } = CrossShardBatch.prototype;
  const passes = vi.spyOn(CrossShardBatch.prototype, "runPass");
  onTestFinished(() => passes.mockRestore());
  passes.mockImplementationOnce(function* (this: CrossShardBatch, passMs) {
    yield* runPass.call(this, passMs);
    cluster.clock.nowMs += 1_000;
  });
  const replies: string[] = [];
  const job = ["eval", "return redis.call('get', redis.call('get', 'pointer') or '')", "0"];
  cluster.submit(parse(job)!, (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle();
  expect(passes).toHaveBeenCalledTimes(1);
  cluster.clock.nowMs += 250;
  cluster.runUntilIdle();
  expect(replies).toEqual([expect.stringContaining("found")]);
});
