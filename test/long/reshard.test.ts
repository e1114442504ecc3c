/**
 * Slots move while clients go on and nodes are killed, and the rate is printed. `SHERD_TEST_DATA_MIB` sets the size
 * (needs npm).
 *
 * Timings are printed and not asserted, because hosts differ.
 */

import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { keySlot } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { historyHasRelease } from "../harness/released.ts";
import { runJobs } from "../harness/reshard/bullmq.ts";
import * as clients from "../harness/reshard/clients.ts";
import { DataSet } from "../harness/reshard/data-set.ts";
import { Loops } from "../harness/reshard/loops.ts";
import {
  give,
  isMoving,
  keyInSlots,
  MIB,
  measureMove,
  ownerOf,
  redisAt,
  SLOTS,
  waitUntilMoved,
} from "../harness/reshard/moves.ts";
import { expectEqualReplicas } from "../harness/verify.ts";
import { eventually } from "../harness/wait.ts";

const DATA_BYTES = Number(process.env["SHERD_TEST_DATA_MIB"] ?? 1_024) * MIB;
/** The size for tests that do not depend on much data. */
const SMALL_BYTES = Math.max(4 * MIB, DATA_BYTES / 32);
const MEMBERS = Math.round((5_000 * DATA_BYTES) / (1_024 * MIB)) * 1_000;
/** This limit is for a test that is stuck. */
const LIMIT = { timeout: 3_600_000 };
const NO_HISTORY = "not run: this clone has no history";

async function filled(cluster: TestCluster, bytes: number): Promise<DataSet> {
  const data = new DataSet(bytes);
  await data.write(redisAt(cluster, "node-1"));
  return data;
}

const spreadOver =
  ({ bytes }: DataSet) =>
  (slots: number): number =>
    (bytes * slots) / SLOTS;

async function shardCount(cluster: TestCluster): Promise<number> {
  return (await cluster.status()).groups.filter(({ slots }) => slots.length > 0).length;
}

test("1 to 8 to 3 shards: no client sees an error, and all counts are exact", LIMIT, async ({ skip }) => {
  if (!(await historyHasRelease())) skip(NO_HISTORY);
  const cluster = await TestCluster.start({ shards: 1 });
  const data = await filled(cluster, DATA_BYTES);
  const loops = new Loops();
  await runJobs(cluster, loops);
  await clients.countByReleasedClient(cluster, loops);
  await clients.countByCurrentClient(cluster, loops);
  await clients.countByGrpc(cluster, loops, { retries: false });
  await clients.scanAndCount(cluster, loops, data);
  clients.countByIoredis(cluster, loops);
  clients.transfer(cluster, loops);
  clients.pipeline(redisAt(cluster, "node-2"), loops, ["a", "b", "c", "d"], 20);
  for (const shards of [8, 3]) {
    const wake = clients.block(cluster);
    await measureMove(cluster, ["RESHARD", shards], spreadOver(data));
    expect(await shardCount(cluster)).toBe(shards);
    await wake();
    loops.expectNoErrors();
  }
  console.log(await loops.stop());
  await data.verify(redisAt(cluster, "node-3"));
  await expectEqualReplicas(cluster);
});

test("kills of the source, the destination and the coordinator lose and repeat nothing", LIMIT, async ({ skip }) => {
  if (!(await historyHasRelease())) skip(NO_HISTORY);
  const cluster = await TestCluster.start({ shards: 2 });
  const data = await filled(cluster, SMALL_BYTES);
  const loops = new Loops();
  await clients.countByReleasedClient(cluster, loops);
  await clients.countByCurrentClient(cluster, loops);
  await clients.countByGrpc(cluster, loops, { retries: true });
  const [source, destination] = [await ownerOf(cluster, 0), await ownerOf(cluster, SLOTS - 1)] as [number, number];
  for (const [at, victim] of [source, destination, "coordinator"].entries()) {
    const [first, last] = [at * 2_560, at * 2_560 + 2_559];
    const { groups, coordinator } = await cluster.status();
    const leader = (victim === "coordinator" ? coordinator : groups.find(({ group }) => group === victim))?.leader;
    // At this rate the copy takes at least five seconds.
    await give(cluster, ["MOVE-SLOTS", first, last, destination, "RATE", Math.floor(spreadOver(data)(2_560) / 5)]);
    await sleep(1_500 + 1_000 * at);
    expect(await isMoving(cluster)).toBe(true);
    await cluster.kill(leader as string);
    await cluster.start(leader as string);
    await waitUntilMoved(cluster);
    await waitUntilHealthy(cluster);
    expect([await ownerOf(cluster, first), await ownerOf(cluster, last)]).toEqual([destination, destination]);
    loops.expectNoErrors();
  }
  console.log(await loops.stop());
  await cluster.killAll();
  await cluster.startAll();
  await data.verify(redisAt(cluster, "node-2"));
  await expectEqualReplicas(cluster);
});

test("a move ends although all writes go to its range at full speed", LIMIT, async () => {
  const cluster = await TestCluster.start({ shards: 2 });
  const destination = (await ownerOf(cluster, SLOTS - 1)) as number;
  const tags = Array.from({ length: 16 }, (_, at) => keyInSlots(`${at}-`, (slot) => slot < 2_048));
  const value = "x".repeat(100);
  const [batch, keysMax] = [500, 100_000];
  const loops = new Loops();
  const written = cluster.names.map(() => 0);
  for (const [at, name] of cluster.names.entries()) {
    const redis = redisAt(cluster, name);
    const keyOf = (number: number): string => `{${tags[number % tags.length]}}${name}:${number % keysMax}`;
    loops.repeat(`${batch} writes`, 0, async (round) => {
      const numbers = Array.from({ length: batch }, (_, offset) => round * batch + offset);
      await Promise.all(numbers.map((number) => redis.set(keyOf(number), `${number}${value}`)));
      written[at] = (round + 1) * batch;
    });
    loops.atEnd(async () => {
      const end = written[at] as number;
      for (let first = Math.max(0, end - keysMax); first < end; first += batch) {
        const numbers = Array.from({ length: batch }, (_, offset) => first + offset);
        assert.deepEqual(
          await redis.mget(numbers.map(keyOf)),
          numbers.map((number) => `${number}${value}`),
        );
      }
    });
  }
  clients.pipeline(redisAt(cluster, "node-2"), loops, tags.slice(0, 4), 0);
  const bytesIn = (): number => written.reduce((sum, keys) => sum + Math.min(keys, keysMax) * value.length, 0);
  await measureMove(cluster, ["MOVE-SLOTS", 0, 2_047, destination], bytesIn);
  console.log(await loops.stop());
  expect(await ownerOf(cluster, 0)).toBe(destination);
});

test("a slot moves with a huge sorted set that is being written to", LIMIT, async () => {
  const cluster = await TestCluster.start({ shards: 2 });
  const key = keyInSlots("ranking:", (slot) => slot < SLOTS / 2);
  const slot = keySlot(Buffer.from(key));
  const redis = redisAt(cluster, "node-1");
  const memberOf = (number: number): string => `member:${String(number).padStart(9, "0")}`;
  const thousandFrom = (first: number): number[] => Array.from({ length: 1_000 }, (_, at) => first + at);
  for (let first = 0; first < MEMBERS; first += 20_000) {
    const starts = Array.from({ length: Math.min(20, (MEMBERS - first) / 1_000) }, (_, at) => first + 1_000 * at);
    await Promise.all(starts.map((start) => redis.zadd(key, ...thousandFrom(start).flatMap((n) => [n, memberOf(n)]))));
  }
  // A change of a score by less than 1 keeps the order, and touches pages all over the set.
  const changed = new Set<number>();
  const loops = new Loops();
  loops.repeat("16 score changes", 0, async (round) => {
    const numbers = Array.from({ length: 16 }, (_, at) => ((round * 16 + at) * 7_919) % MEMBERS);
    const replies = await Promise.all(numbers.map((number) => redis.zadd(key, "CH", number + 0.5, memberOf(number))));
    assert.deepEqual(
      replies,
      numbers.map((number) => (changed.has(number) ? 0 : 1)),
    );
    for (const number of numbers) changed.add(number);
  });
  const destination = (await ownerOf(cluster, SLOTS - 1)) as number;
  await measureMove(cluster, ["MOVE-SLOTS", slot, slot, destination], () => MEMBERS * (memberOf(0).length + 8));
  console.log(await loops.stop());
  expect(await ownerOf(cluster, slot)).toBe(destination);
  expect(await redis.zcard(key)).toBe(MEMBERS);
  const scoreOf = (number: number): string => String(changed.has(number) ? number + 0.5 : number);
  for (let first = 0; first < MEMBERS; first += 1_000) {
    const expected = thousandFrom(first).map((number) => [memberOf(number), scoreOf(number)]);
    assert.deepEqual(await redis.call("ZRANGE", key, first, first + 999, "WITHSCORES"), expected);
  }
  const sample = [...changed].slice(-1_000);
  expect(await redis.zmscore(key, sample.map(memberOf))).toEqual(sample.map(scoreOf));
});

/** The size of a node's SSTables. Its WAL shrinks only as new entries arrive. */
function tableBytesOf(directory: string): number {
  const tables = readdirSync(directory, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ldb"));
  // Files come and go while the node runs.
  return tables.reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

test("the source's disk space comes back", LIMIT, async () => {
  const cluster = await TestCluster.start({ nodes: 2, shards: 2, replicas: 1 });
  const data = await filled(cluster, Math.max(96 * MIB, DATA_BYTES / 4));
  const [source, destination] = [await ownerOf(cluster, 0), await ownerOf(cluster, SLOTS - 1)] as [number, number];
  const leaders = await cluster.leaders();
  expect(leaders.get(source)).not.toBe(leaders.get(destination));
  const directory = cluster.dataOf(leaders.get(source) as string);
  const before = tableBytesOf(directory);
  expect(before).toBeGreaterThan(data.bytes / 8);
  // The source keeps a slot, so that it is not removed as a whole.
  await give(cluster, ["MOVE-SLOTS", 1, SLOTS / 2 - 1, destination]);
  await waitUntilMoved(cluster);
  const movedMs = performance.now();
  await eventually("the disk space to come back", 300_000, async () => {
    await sleep(500);
    expect(tableBytesOf(directory)).toBeLessThan(before / 4);
    return true;
  });
  const seconds = Math.round((performance.now() - movedMs) / 1_000);
  console.log(`SSTables of the source: ${before} bytes before, ${tableBytesOf(directory)} after ${seconds} s`);
  await data.verify(redisAt(cluster, "node-1"));
});
