/** Commands over many large values use bounded memory. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { COMMAND_LIMITS } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import type { Forwarders } from "../harness/forwarders.ts";

const CACHE_MIB = 8;
const MIB = 1 << 20;
/** This many values far exceed the size of the cache. */
const COUNT = 100;
/**
 * The memory limit: the cache, the values with their changed copies, and two engine reads of values whose lengths are
 * unknown.
 */
const BYTES_MAX = (CACHE_MIB + 16 + 2 * COUNT) * MIB;
const KEYS = Array.from({ length: COUNT }, (_, n) => `{large}${n}`);

async function numbers(node: Forwarders): Promise<Record<string, number>> {
  const text = new TextDecoder().decode((await node.call(["INFO", "sherd"])) as Uint8Array);
  return Object.fromEntries(text.split("\r\n").map((line) => [line.split(":")[0], Number(line.split(":")[1])]));
}

test("commands over 100 values of 1 MiB that are not in memory fetch only the values that they need", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: () => ["--cache-mib", String(CACHE_MIB)] });
  const value = randomBytes(MIB);
  const writer = cluster.forwarders();
  for (let from = 0; from < COUNT; from += 10) {
    const keys = KEYS.slice(from, from + 10);
    expect(await Promise.all(keys.map((key) => writer.call(["SET", key, value])))).toEqual(keys.map(() => "OK"));
  }
  // A restart empties the node's cache and resets its statistics.
  await cluster.terminate("node-1");
  await cluster.startAll();

  const node = cluster.forwarders();
  expect(await node.call(["EXISTS", ...KEYS])).toBe(COUNT);
  // The commands so far needed no values.
  expect((await numbers(node))["store_cache_bytes_peak"]).toBeLessThan(MIB);
  expect(await node.call(["MGET", ...KEYS])).toHaveLength(COUNT);
  expect(await node.call(["MULTI"])).toBe("OK");
  for (const key of KEYS) expect(await node.call(["APPEND", key, "x"])).toBe("QUEUED");
  expect(await node.call(["EXEC"])).toEqual(KEYS.map(() => MIB + 1));
  expect(await node.call(["DEL", ...KEYS])).toBe(COUNT);
  expect(await node.call(["DBSIZE"])).toBe(0);

  const after = await numbers(node);
  expect(after["store_pinned_bytes"]).toBe(0);
  expect(after["store_cache_bytes_peak"]).toBeGreaterThan(CACHE_MIB * MIB);
  expect(after["store_cache_bytes_peak"]).toBeLessThan(BYTES_MAX);
  expect(after["limit_command_values_bytes"]).toBe(COMMAND_LIMITS.valuesBytesMax);
});
