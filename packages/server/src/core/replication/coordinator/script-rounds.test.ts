/** Scripts that visit every job of a queue, as BullMQ's `drain()` does. */
import { expect, test } from "vitest";
import { TestCluster } from "./testing/cluster.ts";

const ids = (count: number): string[] => Array.from({ length: count }, (_, at) => `job:${at}`);

test("a script that needs several rounds to read its list still finds all absent keys in one", () => {
  const cluster = new TestCluster(5);
  cluster.direct(["rpush", "a", ...ids(2_000)]);
  cluster.direct(["rpush", "b", "a", ...ids(2_000)]);
  cluster.direct("set job:7 1");
  const text = `local count = 0
    for _, id in ipairs(redis.call('lrange', redis.call('lindex', KEYS[1], 0), 0, -1)) do
      count = count + redis.call('del', id, id .. ':logs')
    end
    return count`;
  expect(cluster.run(["eval", text, "1", "b"])).toBe("1");
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(8);
});

test("a script that misses a page of every key does not need a round for every few keys", () => {
  const cluster = new TestCluster(5);
  cluster.direct(["rpush", "a", ...ids(400)]);
  for (const id of ids(400)) cluster.direct(["hset", id, "data", "x".repeat(10_000), "n", "1"]);
  const text = `local bytes = 0
    for _, id in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do
      for _ = 1, 20 do bytes = bytes + (redis.call('hstrlen', id, 'data') or 0) end
    end
    return bytes`;
  expect(cluster.run(["eval", text, "1", "a"])).toBe("80000000");
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(8);
});
