/** Clients that check their own replies while slots move. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { status } from "@grpc/grpc-js";
import * as currentClient from "@sherd/client";
import { Cluster, type Redis } from "ioredis";
import { expect, onTestFinished } from "vitest";
import { SherdClient } from "../../../packages/server/src/front/grpc/testing/sherd-client.ts";
import type { TestCluster } from "../cluster.ts";
import { releasedSherd } from "../released.ts";
import type { DataSet } from "./data-set.ts";
import type { Loops } from "./loops.ts";
import { redisAt } from "./moves.ts";

const PAUSE_MS = 20;
/** A call may take this long, which outlasts elections on a busy host. */
const CALL_MS = 120_000;
const COUNTERS = 32;
const WORKERS = 4;
/** After these, a numbered gRPC write is sent again. */
const OUTCOME_UNKNOWN_CODES: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
]);

const keysOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}:${at}`);
const sumOf = (values: readonly unknown[]): number => values.reduce((sum: number, value) => sum + Number(value), 0);

/** Each counter has one writer, so every reply must be one above the last. */
function count(cluster: TestCluster, loops: Loops, name: string, increment: (key: string) => Promise<number>): void {
  const counts = new Map(keysOf(name, COUNTERS).map((key) => [key, 0]));
  const keys = [...counts.keys()];
  for (let worker = 0; worker < WORKERS; worker += 1) {
    loops.repeat(name, PAUSE_MS, async (round) => {
      const key = keys[(round * WORKERS + worker) % COUNTERS] as string;
      const expected = (counts.get(key) as number) + 1;
      assert.equal(await increment(key), expected);
      counts.set(key, expected);
    });
  }
  loops.atEnd(async () =>
    expect((await redisAt(cluster, "node-1").mget(keys)).map(Number)).toEqual([...counts.values()]),
  );
}

/** ioredis hides TRYAGAIN, CLUSTERDOWN and ASK by retrying, so this records the errors that it gets. */
class ObservedCluster extends Cluster {
  readonly errors: Set<string> = new Set();

  override handleError(...args: Parameters<Cluster["handleError"]>): void {
    if (!args[0].message.startsWith("MOVED ")) this.errors.add(args[0].message);
    super.handleError(...args);
  }
}

function clusterClient(cluster: TestCluster): ObservedCluster {
  const seeds = cluster.file.nodes.map(({ host, clusterPort }) => ({ host, port: clusterPort }));
  const client = new ObservedCluster(seeds, { slotsRefreshTimeout: CALL_MS });
  onTestFinished(() => client.disconnect());
  return client;
}

export function countByIoredis(cluster: TestCluster, loops: Loops): void {
  const client = clusterClient(cluster);
  count(cluster, loops, "ioredis Cluster", (key) => client.incr(key));
  loops.atEnd(async () => expect([...client.errors]).toEqual([]));
}

/** Counts in one session. With `retries`, a write whose outcome is unknown is sent again through the next node. */
export async function countByGrpc(
  cluster: TestCluster,
  loops: Loops,
  { retries }: { retries: boolean },
): Promise<void> {
  const clients = cluster.file.nodes.map(({ host, grpcPort }) => new SherdClient(`${host}:${grpcPort}`));
  onTestFinished(() => clients.forEach((client) => client.close()));
  const { session } = await (clients[0] as SherdClient).call<{ session: Buffer }>("OpenSession", {});
  const inFlight = new Set<number>();
  let last = 0;
  count(cluster, loops, "gRPC", async (key) => {
    last += 1;
    const number = last;
    const [done_below] = inFlight.add(number);
    const message = { key: Buffer.from(key), by: 1, once: { session, number, done_below } };
    const deadline = Date.now() + CALL_MS;
    for (let attempt = number; ; attempt += 1) {
      try {
        const reply = await (clients[attempt % clients.length] as SherdClient).call("Increment", message, { deadline });
        inFlight.delete(number);
        return Number(reply["value"]);
      } catch (error) {
        if (!retries || !OUTCOME_UNKNOWN_CODES.has((error as { code: status }).code) || Date.now() > deadline)
          throw error;
      }
    }
  });
}

async function connectWith(
  { connect }: typeof currentClient,
  cluster: TestCluster,
): Promise<currentClient.Client<string>> {
  const addresses = cluster.file.nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`);
  const client = await connect({ addresses, timeoutMs: CALL_MS });
  onTestFinished(() => client.destroy());
  return client;
}

export async function countByReleasedClient(cluster: TestCluster, loops: Loops): Promise<void> {
  const path = join(await releasedSherd(), "../../../client/dist/index.js");
  const client = await connectWith((await import(pathToFileURL(path).href)) as typeof currentClient, cluster);
  count(cluster, loops, "released client", (key) => client.increment(key));
}

/** Counts, and runs transactions on two keys each. This client retries them, and they must take effect once. */
export async function countByCurrentClient(cluster: TestCluster, loops: Loops): Promise<void> {
  const client = await connectWith(currentClient, cluster);
  count(cluster, loops, "client", (key) => client.increment(key));
  count(cluster, loops, "client transactions", async (key) => {
    await client.transaction((transaction) => {
      transaction.increment(key);
      transaction.increment(`total of ${key}`);
    });
    return Number(await client.get(`total of ${key}`));
  });
}

/** Transfers between accounts with MULTI, while another connection checks their total with MGET. */
export function transfer(cluster: TestCluster, loops: Loops): void {
  const accounts = keysOf("account", 16);
  const balances = accounts.map(() => 0);
  const [writer, reader] = [redisAt(cluster, "node-1"), redisAt(cluster, "node-3")];
  loops.repeat("transactions", PAUSE_MS, async (round) => {
    const [from, to] = [round % 16, (round + 1 + (round % 7)) % 16];
    balances[from] = (balances[from] as number) - round;
    balances[to] = (balances[to] as number) + round;
    const replies = await writer.multi().decrby(`account:${from}`, round).incrby(`account:${to}`, round).exec();
    assert.deepEqual(
      replies,
      [from, to].map((at) => [null, balances[at]]),
    );
  });
  loops.repeat("MGET", PAUSE_MS, async () => assert.equal(sumOf(await reader.mget(accounts)), 0));
  loops.atEnd(async () => expect((await reader.mget(accounts)).map(Number)).toEqual(balances));
}

/** Keeps many increments and reads in flight on one connection. Their replies show whether one has overtaken another. */
export function pipeline(redis: Redis, loops: Loops, keys: readonly string[], pauseMs: number): void {
  const depth = 8;
  loops.repeat("pipelines", pauseMs, async (round) => {
    const sent = Array.from({ length: depth }, () => keys.map((key) => redis.incr(key))).flat();
    const replies = await Promise.all([...sent, ...keys.map(async (key) => Number(await redis.get(key)))]);
    const expected = replies.map((_, at) => round * depth + Math.min(depth, 1 + Math.floor(at / keys.length)));
    assert.deepEqual(replies, expected);
  });
}

/** Blocks clients on both ports. The result wakes them and checks what they get. */
export function block(cluster: TestCluster): () => Promise<void> {
  const [lists, routed, streams, any] = [keysOf("list", 6), keysOf("routed", 4), keysOf("stream", 4), keysOf("any", 8)];
  const replies = Promise.allSettled([
    ...lists.map((key, at) => redisAt(cluster, `node-${1 + (at % 3)}`).blpop(key, 0)),
    ...routed.map((key) => clusterClient(cluster).blpop(key, 0)),
    ...streams.map((key) => redisAt(cluster, "node-2").xread("BLOCK", 0, "STREAMS", key, "0")),
    redisAt(cluster, "node-3").blpop(any, 0),
  ]);
  return async () => {
    const redis = redisAt(cluster, "node-1");
    for (const key of [...lists, ...routed, "any:7"]) await redis.rpush(key, "element");
    for (const key of streams) await redis.xadd(key, "1-0", "field", "value");
    const expected = [
      ...[...lists, ...routed].map((key) => [key, "element"]),
      ...streams.map((key) => [[key, [["1-0", ["field", "value"]]]]]),
      ["any:7", "element"],
    ];
    expect(await replies).toEqual(expected.map((value) => ({ status: "fulfilled", value })));
    await redis.del(streams);
  };
}

/** Repeats full scans of database 0 at a leisurely pace, and counts database 1, to which nothing writes. */
export async function scanAndCount(cluster: TestCluster, loops: Loops, data: DataSet): Promise<void> {
  const [scanner, counter] = [redisAt(cluster, "node-2"), redisAt(cluster, "node-3")];
  const [keys, counted] = [data.keysIn(0), data.keysIn(1).length];
  let [cursor, missing] = ["0", new Set(keys)];
  const step = async (): Promise<void> => {
    const [next, found] = await scanner.scan(cursor, "COUNT", Math.min(200, Math.ceil(keys.length / 50)));
    for (const key of found) missing.delete(key);
    cursor = next;
    if (cursor !== "0") return;
    assert.deepEqual([...missing], []);
    missing = new Set(keys);
  };
  loops.repeat("SCAN", PAUSE_MS, step);
  loops.atEnd(async () => {
    while (cursor !== "0") await step();
  });
  await counter.select(1);
  loops.repeat("DBSIZE", PAUSE_MS, async () => assert.equal(await counter.dbsize(), counted));
}
