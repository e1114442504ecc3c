/** The options that `plan`, `cluster create` and `cluster grow` share. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { NODES_MAX, SLOT_COUNT } from "../../core/base/index.ts";
import { recommendShards } from "../../core/replication/cluster/index.ts";
import { SHARDS_DEFAULT } from "../../daemon/local-cluster.ts";
import { type ClusterFile, nameSchema } from "../../planning/cluster-file.ts";
import type { HostLayout } from "../../planning/host-layout.ts";
import { countOf } from "../../terminal/output.ts";
import { integerIn } from "./options.ts";

/** `order` tells the user in which order the hosts are counted. */
export const addLayoutOptions = (command: Command, order: string): Command =>
  command
    .option(
      "--nodes-per-host <number>",
      "number of nodes on each host, to use its cores; they get their own ports and divide its memory (default: 1)",
      integerIn(1, NODES_MAX),
    )
    .option("--zones <zone,...>", `the zones of the hosts, in the order of ${order}`, parseZones);

function parseZones(text: string): string[] {
  return text.split(",").map((part) => {
    const zone = nameSchema.safeParse(part.trim());
    if (zone.success) return zone.data;
    throw new InvalidArgumentError(`Expected one zone per host, each with ${zone.error.issues[0]?.message}.`);
  });
}

export type ShardCount = number | "recommended";

export function parseShardCount(text: string): ShardCount {
  if (text === "recommended") return text;
  if (/^[a-z]/i.test(text))
    throw new InvalidArgumentError(`Expected a number from 1 to ${SLOT_COUNT}, or "recommended".`);
  return integerIn(1, SLOT_COUNT)(text);
}

export const shardsOption = (): Option =>
  new Option(
    "--shards <number>",
    `number of shards, or "recommended" for the fewest that give every node a replica (default: ${SHARDS_DEFAULT}, or recommended with several nodes per host)`,
  ).argParser(parseShardCount);

/** The number of shards of a new cluster, which has no data and no requests yet. */
export function initialShards(
  { shards, nodesPerHost = 1 }: HostLayout & { readonly shards?: ShardCount },
  hosts: number,
  replicas: number,
): number {
  const count = shards ?? (nodesPerHost === 1 ? SHARDS_DEFAULT : "recommended");
  return count === "recommended" ? recommendShards({ nodes: hosts * nodesPerHost, replicas }).shards : count;
}

/** Writes a note to standard error if the default has given a new cluster another number than the recommended one. */
export function noteRecommendedShards(
  given: ShardCount | undefined,
  { nodes, shards, replicas }: ClusterFile,
  remedy: string,
): void {
  const recommended = recommendShards({ nodes: nodes.length, replicas }).shards;
  if (given !== undefined || shards === recommended) return;
  process.stderr.write(
    `The cluster has the default of ${countOf(shards, "shard")}, but sherd recommends ${recommended} for ${countOf(nodes.length, "node")}. To get that number, ${remedy}.\n`,
  );
}
