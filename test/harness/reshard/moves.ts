import { setTimeout as sleep } from "node:timers/promises";
import { keySlot } from "@sherd/client/protocol";
import { summarizeLatencies } from "@sherd/testkit";
import { Redis } from "ioredis";
import { onTestFinished } from "vitest";
import type { TestCluster } from "../cluster.ts";
import { eventually } from "../wait.ts";
import { Loops } from "./loops.ts";

export const MIB: number = 1024 * 1024;
export const SLOTS = 16_384;
/** This limit is for a move that is stuck. */
const MOVE_MS_MAX = 1_500_000;
const POLL_MS = 250;
/** A probe writes to one slot in this many, so that each transfer has one. */
const PROBE_SLOTS = 2_048;
const PROBE_PAUSE_MS = 10;
const BASELINE_MS = 4_000;

/** The arguments of CLUSTER that start a move. */
export type Order = readonly (string | number)[];
type Move = readonly [first: number, last: number, source: number, destination: number];

/** Connects to a node's RESP port. The connection is closed when the test finishes, and never reopened. */
export function redisAt(cluster: TestCluster, name: string): Redis {
  const { host, respPort } = cluster.node(name);
  const redis = new Redis({ host, port: respPort, enableReadyCheck: false, retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  return redis;
}

export function keyInSlots(prefix: string, isWanted: (slot: number) => boolean): string {
  for (let number = 0; ; number += 1) {
    if (isWanted(keySlot(Buffer.from(`${prefix}${number}`)))) return `${prefix}${number}`;
  }
}

/** Returns the planned moves. */
export async function give(cluster: TestCluster, order: Order): Promise<Move[]> {
  return (await redisAt(cluster, "node-1").call("CLUSTER", ...order)) as Move[];
}

/** Whether the map of any node has a move that is unfinished. */
export async function isMoving(cluster: TestCluster): Promise<boolean> {
  for (const { host, httpPort } of cluster.file.nodes) {
    const { map } = (await (await fetch(`http://${host}:${httpPort}/status`)).json()) as { map: object };
    if ("reshard" in map) return true;
  }
  return false;
}

export async function waitUntilMoved(cluster: TestCluster): Promise<void> {
  await eventually("the slots to have moved", MOVE_MS_MAX, async () => {
    await sleep(POLL_MS);
    return (await isMoving(cluster)) ? undefined : true;
  });
}

export async function ownerOf(cluster: TestCluster, slot: number): Promise<number | undefined> {
  const { groups } = await cluster.status();
  return groups.find(({ slots }) => slots.some(({ from, to }) => from <= slot && slot <= to))?.group;
}

/**
 * Carries an order out, and prints its rate and the latency of writes to moving slots and to others. `bytesIn` returns
 * the size of the data in that many slots.
 */
export async function measureMove(
  cluster: TestCluster,
  order: Order,
  bytesIn: (slots: number) => number,
): Promise<void> {
  const moves = await give(cluster, [...order, "DRYRUN"]);
  const loops = new Loops();
  const probe = (key: string, samples: number[]): void => {
    const redis = redisAt(cluster, "node-2");
    loops.repeat(`the probe of ${key}`, PROBE_PAUSE_MS, async () => {
      const startedMs = performance.now();
      await redis.set(key, "");
      samples.push(performance.now() - startedMs);
    });
  };
  const [moving, others]: [number[], number[]] = [[], []];
  const stays = (slot: number): boolean => moves.every(([first, last]) => slot < first || slot > last);
  probe(keyInSlots("probe:", stays), others);
  for (const [first, last] of moves) {
    for (let from = first; from <= last; from += PROBE_SLOTS) {
      const to = Math.min(last, from + PROBE_SLOTS - 1);
      probe(
        keyInSlots("probe:", (slot) => slot >= from && slot <= to),
        moving,
      );
    }
  }
  await sleep(BASELINE_MS);
  const [movingBefore, before] = [summarizeLatencies(moving.splice(0), 1), summarizeLatencies(others.splice(0), 1)];
  const startedMs = performance.now();
  await give(cluster, order);
  await waitUntilMoved(cluster);
  const seconds = (performance.now() - startedMs) / 1_000;
  await loops.stop();
  const mib = bytesIn(moves.reduce((slots, [first, last]) => slots + last - first + 1, 0)) / MIB;
  const during = summarizeLatencies(others, 1);
  console.log(
    `${order.join(" ")}: ${mib.toFixed(1)} MiB in ${seconds.toFixed(1)} s with the cleanup, ${(mib / seconds).toFixed(1)} MiB/s\n` +
      `  longest write to a moving range: ${summarizeLatencies(moving, 1).maxMs} ms (before: ${movingBefore.maxMs}; aim: 200)\n` +
      `  p99 of other writes: ${during.p99Ms} ms (before: ${before.p99Ms}; aim: at most three times as long)`,
  );
}
