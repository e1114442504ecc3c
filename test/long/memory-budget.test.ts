/** RSS stays within the smallest memory budget during a load of 1 GiB, reads and FLUSHALL. */
import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { RespError } from "@sherd/client";
import { memoryMib } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import type { Forwarders } from "../harness/forwarders.ts";

const MIB = 1024 * 1024;
const NODE = "node-1";
/** The smallest budget, in which fixed costs weigh most. */
const BUDGET_MIB = 384;
const DATA_BYTES = Number(process.env["SHERD_TEST_DATA_MIB"] ?? 1_024) * MIB;
/** docs/run/scaling.md states this size. */
const SEGMENTS_MIB_MAX = 384;
/** The file `log/position` has two blocks. */
const LOG_MIB_MAX = SEGMENTS_MIB_MAX + (2 * 4_096) / MIB;
/** Each size gets an equal part of the data. They cover rows in the arena, and values that have their own buffer. */
const VALUE_SIZES = [1_000, 4_000, 30_000, 500_000];
const IN_FLIGHT_BYTES = 4 * MIB;

async function info(node: Forwarders, field: string): Promise<number> {
  const text = new TextDecoder().decode((await node.call(["INFO", "everything"])) as Uint8Array);
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(text)?.[1]);
}

/** A file that the node deletes meanwhile counts as empty. */
function directoryMib(path: string): number {
  const sizes = readdirSync(path).map((name) => statSync(join(path, name), { throwIfNoEntry: false })?.size ?? 0);
  return sizes.reduce((sum, size) => sum + size, 0) / MIB;
}

/** Calls `send` for the keys of each size, in pipelines, and returns the number of keys. `step` skips keys. */
async function forKeys(step: number, send: (key: string, size: number) => Promise<void>): Promise<number> {
  let keys = 0;
  for (const size of VALUE_SIZES) {
    const count = Math.floor(DATA_BYTES / VALUE_SIZES.length / size / step);
    const atOnce = Math.min(500, Math.floor(IN_FLIGHT_BYTES / size));
    for (let from = 0; from < count; from += atOnce) {
      const length = Math.min(atOnce, count - from);
      await Promise.all(Array.from({ length }, (_, at) => send(`${size}:${(from + at) * step}`, size)));
    }
    keys += count;
  }
  return keys;
}

test("a node stays within its memory budget while it loads, reads and flushes much more data than fits", async () => {
  const cluster = await TestCluster.start({ nodes: 1, args: () => ["--memory-mib", String(BUDGET_MIB)] });
  const node = cluster.forwarders();
  const expectWithinBudget = (phase: string): void => {
    const peakMib = Math.round(memoryMib(cluster.process(NODE).pid, "VmHWM"));
    console.log(`peak RSS after ${phase}: ${peakMib} MiB`);
    expect(peakMib, phase).toBeLessThanOrEqual(BUDGET_MIB);
  };
  expect(await info(node, "memory_budget")).toBe(BUDGET_MIB * MIB);
  expect(cluster.log(NODE)).toContain(`the memory budget is ${BUDGET_MIB} MiB`);

  const noise = randomBytes(Math.max(...VALUE_SIZES));
  const keys = await forKeys(1, async (key, size) => {
    expect(await node.call(["SET", key, noise.subarray(0, size)])).toBe("OK");
  });
  expect(await node.call(["DBSIZE"])).toBe(keys);
  expectWithinBudget("the load");
  expect(directoryMib(join(cluster.dataOf(NODE), "log"))).toBeLessThanOrEqual(LOG_MIB_MAX);

  await forKeys(3, async (key, size) => {
    expect(noise.compare((await node.call(["GET", key])) as Uint8Array, 0, undefined, 0, size)).toBe(0);
  });
  expectWithinBudget("the reads");

  expect(await node.call(["FLUSHALL"])).toBe("OK");
  // The rows are deleted, and their tables rewritten, in the background.
  const storeMib = (): number => directoryMib(join(cluster.dataOf(NODE), "store"));
  await expect.poll(storeMib, { timeout: 180_000, interval: 1_000 }).toBeLessThan(DATA_BYTES / MIB / 10);
  expect(await info(node, "mem_row_cache")).toBeLessThan(4 * MIB);
  expectWithinBudget("FLUSHALL");
}, 1_200_000);

test("a small budget refuses input beyond its share, and names the setting", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: () => ["--memory-mib", String(BUDGET_MIB)] });
  const inputBytes = await info(cluster.forwarders(), "limit_unfinished_input_bytes");
  const value = randomBytes(6 * MIB);
  const replies: unknown[] = [];
  for (let queued = 0; queued <= inputBytes; queued += value.length) {
    const client = cluster.forwarders();
    await client.call(["MULTI"]);
    replies.push(await client.call(["SET", "k", value]));
  }
  expect(replies[0]).toBe("QUEUED");
  expect(replies.find((reply) => reply instanceof RespError)?.message).toContain("memoryMib");
  expect(await cluster.forwarders().call(["SET", "k", "v"])).toBe("OK");
});
