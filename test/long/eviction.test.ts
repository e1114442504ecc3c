/**
 * A cache writes ten times `max-data-size` beside BullMQ while a leader is killed, without an error or a lost lock, on
 * a bounded disk. Requests succeed during eviction with a cold cache.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError } from "@sherd/client";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { bytesIn } from "../harness/directory.ts";
import { runJobs } from "../harness/reshard/bullmq.ts";
import { Loops } from "../harness/reshard/loops.ts";
import { eventually } from "../harness/wait.ts";

const MIB = 1024 * 1024;
const CEILING = Number(process.env["SHERD_TEST_DATA_MIB"] ?? 128) * MIB;
const VALUE_BYTES = 4_096;
const KEYS = (10 * CEILING) / VALUE_BYTES;
const [WRITERS, PIPELINE] = [4, 64];
const STORE_BYTES_MAX = 5 * CEILING;
/** Each job outlasts several renewals of its lock. */
const JOBS = { concurrency: 20, workMs: 2_000, lockRenewTime: 500 };
const HOT_KEYS = Array.from({ length: 50 }, (_, at) => `hot:${at}`);

type Call = (...args: (string | Uint8Array)[]) => Promise<unknown>;

/** Returns a function that throws error replies. The clients' node, node-3, is never killed. */
function connect(cluster: TestCluster, name = "node-3"): Call {
  const { host, respPort } = cluster.node(name);
  const connection = new RespConnection({ host, port: respPort });
  onTestFinished(() => connection.destroy());
  return async (...args) => {
    const reply = await connection.call(args);
    if (reply instanceof RespError) throw reply;
    return reply;
  };
}

async function infoOf(call: Call, field: string): Promise<number> {
  const text = Buffer.from((await call("INFO", "everything")) as Uint8Array).toString();
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(text)?.[1]);
}

/** Returns a list that receives the evicted keys other than the cache's. */
async function watchEvictions(cluster: TestCluster): Promise<string[]> {
  const { host, respPort } = cluster.node("node-3");
  const subscriber = new Redis(respPort, host);
  onTestFinished(() => subscriber.disconnect());
  const keys: string[] = [];
  subscriber.on("message", (_, key: string) => key.startsWith("cache:") || keys.push(key));
  await subscriber.config("SET", "notify-keyspace-events", "Ee");
  await subscriber.subscribe("__keyevent@0__:evicted");
  return keys;
}

/** The values are random, so that compression does not bound the disk. */
async function writeCache(cluster: TestCluster, from: number, to: number): Promise<void> {
  let next = from;
  const write = async (call: Call): Promise<void> => {
    const set = (): Promise<unknown> => call("SET", `cache:${next++}`, randomBytes(VALUE_BYTES), "EX", "86400");
    while (to - next > 0) await Promise.all(Array.from({ length: Math.min(PIPELINE, to - next) }, set));
  };
  await Promise.all(Array.from({ length: WRITERS }, () => write(connect(cluster))));
}

test("a cache writes ten times the ceiling beside BullMQ, also while a leader is killed", {
  timeout: 900_000,
}, async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 3, fixedLeaders: true });
  const [call, loops] = [connect(cluster), new Loops()];
  await call("CONFIG", "SET", "max-data-size", `${CEILING}`, "maxmemory-policy", "volatile-lru");
  const others = await watchEvictions(cluster);
  await runJobs(cluster, loops, JOBS);
  const peak = { data: 0, store: 0, directory: 0 };
  loops.repeat("sizes", 200, async () => {
    peak.data = Math.max(peak.data, await infoOf(call, "data_size"));
    peak.store = Math.max(peak.store, bytesIn(join(cluster.dataOf("node-3"), "store")));
    peak.directory = Math.max(peak.directory, bytesIn(cluster.dataOf("node-3")));
  });
  for (const key of HOT_KEYS) await call("SET", key, "read often", "EX", "86400");
  loops.repeat("hot keys", 100, () => call("MGET", ...HOT_KEYS));

  const startedMs = performance.now();
  await writeCache(cluster, 0, KEYS / 2);
  expect(await call("EXISTS", ...HOT_KEYS)).toBe(HOT_KEYS.length);
  await eventually("evicted_keys to count the missing keys", 20_000, async () => {
    const counts = await Promise.all(cluster.names.map((name) => infoOf(connect(cluster, name), "evicted_keys")));
    const { length } = (await call("KEYS", "cache:*")) as unknown[];
    expect(counts.reduce((sum, count) => sum + count, length)).toBe(KEYS / 2 + others.length);
    return true;
  });

  console.log(`evicted besides the cache: ${others.join(" ")}`);

  const victim = [...(await cluster.leaders()).values()].find((name) => name !== "node-3") as string;
  await Promise.all([writeCache(cluster, KEYS / 2, 0.6 * KEYS), sleep(500).then(() => cluster.kill(victim))]);
  await Promise.all([writeCache(cluster, 0.6 * KEYS, KEYS), cluster.start(victim)]);
  const rate = Math.round((1_000 * KEYS) / (performance.now() - startedMs));
  await loops.stop();
  // BullMQ never renews its key `stalled-check`, and a new leader does not know which keys were read.
  expect(others.filter((key) => !/:stalled-check$|^hot:/.test(key))).toEqual([]);

  const peaks = Object.entries(peak).map(([name, bytes]) => `${name} ${Math.round(bytes / MIB)} MiB`);
  console.log(`${rate} writes/s; ceiling ${CEILING / MIB} MiB; peaks: ${peaks.join(", ")}`);
  await eventually("the data to fit", 20_000, async () => (await infoOf(call, "data_size")) <= CEILING || undefined);
  expect(await infoOf(call, "data_size")).toBeGreaterThan(0.9 * CEILING);
  expect(peak.data).toBeLessThan(1.25 * CEILING);
  expect(peak.store).toBeLessThan(STORE_BYTES_MAX);
});

test("requests succeed while half of the data is evicted right after a restart", async () => {
  const [batches, batchKeys] = [200, 1_000];
  const cluster = await TestCluster.start({ nodes: 3, shards: 3 });
  const fill = connect(cluster);
  for (let batch = 0; batch < batches; batch += 1) {
    const keys = Array.from({ length: batchKeys }, (_, at) => `cache:${batch}:${at}`);
    await Promise.all(keys.map((key) => fill("SET", key, randomBytes(400), "EX", "86400")));
  }
  const ceiling = Math.round((await infoOf(fill, "data_size")) / 2);
  await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  await Promise.all(cluster.names.map((name) => cluster.start(name)));

  const call = connect(cluster);
  expect(await call("DBSIZE")).toBe(batches * batchKeys);
  await expect.poll(() => infoOf(call, "data_size")).toBeGreaterThan(1.9 * ceiling);
  await call("CONFIG", "SET", "max-data-size", `${ceiling}`, "maxmemory-policy", "volatile-lru");
  const counters = Array.from({ length: 10 }, (_, at) => `counter:${at}`);
  const startedMs = performance.now();
  let longestMs = 0;
  for (let round = 1; (await infoOf(call, "data_size")) > ceiling; round += 1) {
    const sinceMs = performance.now();
    expect(await Promise.all(counters.map((key) => call("INCR", key)))).toEqual(counters.map(() => round));
    longestMs = Math.max(longestMs, performance.now() - sinceMs);
    await sleep(100);
  }
  const [left, elapsedMs] = [(await call("DBSIZE")) as number, Math.round(performance.now() - startedMs)];
  console.log(`${left} keys are left after ${elapsedMs} ms; the longest write took ${Math.round(longestMs)} ms`);
  expect(left / (batches * batchKeys)).toBeCloseTo(0.48, 1);
});
