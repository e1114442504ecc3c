import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { RespError } from "@sherd/client/protocol";
import type { ProcessCluster } from "@sherd/testkit";
import { HOST, slotsOf } from "../redis/load.ts";

/** All nodes and shards have a new setting within this time. */
const SETTING_MS = 1_500;
/** Leaders follow a steady load well within this time. */
const MOVING_MS_MAX = 60_000;

export async function configure(cluster: ProcessCluster, settings: Record<string, "yes" | "no">): Promise<void> {
  const connection = await RespConnection.open({ host: HOST, port: cluster.firstNode.respPort });
  const reply = await connection.call(["CONFIG", "SET", ...Object.entries(settings).flat()]);
  connection.close();
  if (reply instanceof RespError) throw new Error(`CONFIG SET failed: ${reply.message}`);
  await delay(SETTING_MS);
}

/** The cluster ports of the nodes that lead a shard. */
async function leadersOf(cluster: ProcessCluster): Promise<Set<number>> {
  return new Set((await slotsOf(cluster.firstNode.clusterPort)).map(([, , [, port]]) => port));
}

/** Repeats `load` until the first node leads all shards. */
export async function gatherLeaders(cluster: ProcessCluster, load: () => Promise<unknown>): Promise<void> {
  const endMs = performance.now() + MOVING_MS_MAX;
  for (let leaders = await leadersOf(cluster); leaders.size > 1 || !leaders.has(cluster.firstNode.clusterPort); ) {
    if (performance.now() > endMs) throw new Error(`the first node does not lead all shards after ${MOVING_MS_MAX} ms`);
    await load();
    leaders = await leadersOf(cluster);
  }
}
