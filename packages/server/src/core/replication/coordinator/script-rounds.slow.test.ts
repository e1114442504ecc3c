/** Scripts that visit every job of a queue, as BullMQ's `drain()` does. */
import { expect, test, vi } from "vitest";
import { RedisCalls } from "../../execution/scripting/redis-calls.ts";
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

test.each([
  [1, 10_000],
  [100_000, 3_000],
])("a loop that stand-ins of %i bytes would keep alive ends soon in each round", (bytes, callsMax) => {
  const cluster = new TestCluster(2);
  for (let at = 0; at < 20; at += 1) cluster.direct(["set", `k${at}`, `k${at + 1} ${"v".repeat(bytes)}`]);
  const text = `local key = KEYS[1]
    while redis.call('exists', key) == 1 do key = string.match(redis.call('get', key), '^%w+') end return key`;
  const call = vi.spyOn(RedisCalls.prototype, "call");
  expect(cluster.run(["eval", text, "1", "k0"])).toBe('"k20"');
  expect(call.mock.calls.length).toBeLessThan(callsMax);
  call.mockRestore();
});
