import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { RespError } from "@sherd/client/protocol";
import type { ProcessCluster } from "@sherd/testkit";
import { HOST } from "../cross-shard/loads.ts";
import { slotsOf } from "../redis/load.ts";

/** All nodes and shards have a new setting within this time. */
const SETTING_MS = 1_500;

export async function configure(cluster: ProcessCluster, settings: Record<string, "yes" | "no">): Promise<void> {
  const connection = await RespConnection.open({ host: HOST, port: cluster.firstNode.respPort });
  const reply = await connection.call(["CONFIG", "SET", ...Object.entries(settings).flat()]);
  connection.close();
  if (reply instanceof RespError) throw new Error(`CONFIG SET failed: ${reply.message}`);
  await delay(SETTING_MS);
}

/** The cluster ports of the nodes that lead a shard. */
export async function leadersOf(cluster: ProcessCluster): Promise<Set<number>> {
  return new Set((await slotsOf(cluster.firstNode.clusterPort)).map(([, , [, port]]) => port));
}
