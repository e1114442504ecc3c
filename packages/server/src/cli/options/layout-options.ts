/** The options that `plan`, `cluster create` and `cluster grow` share. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { NODES_MAX, SLOT_COUNT } from "../../core/base/index.ts";
import { PRESETS, type Preset, recommendShards } from "../../core/replication/cluster/index.ts";
import { type ClusterFile, nameSchema } from "../../planning/cluster-file.ts";
import type { HostLayout } from "../../planning/host-layout.ts";
import { defaultShards, PRESET_HELP, PRESET_RECOMMENDATION, SHARDS_DEFAULT } from "../../planning/preset.ts";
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
    `number of shards, or "recommended" for the fewest that give every node a replica (default: ${SHARDS_DEFAULT}, or recommended with a preset or several nodes per host)`,
  ).argParser(parseShardCount);

export const presetOption = (): Option => new Option("--preset <name>", PRESET_HELP).choices(PRESETS);

/** The number of shards of a new cluster, which has no data and no requests yet. */
export function initialShards(
  { shards, preset, nodesPerHost = 1 }: HostLayout & { readonly shards?: ShardCount; readonly preset?: Preset },
  hosts: number,
  replicas: number,
): number {
  const count = shards ?? (nodesPerHost === 1 ? defaultShards(preset, hosts, replicas) : "recommended");
  return count === "recommended" ? recommendShards({ nodes: hosts * nodesPerHost, replicas }).shards : count;
}

/**
 * Writes one line to standard error for a new cluster without a preset. It also says if the default has given the
 * cluster another number of shards than the recommended one.
 */
export function noteRecommendations(
  given: ShardCount | undefined,
  { nodes, shards, replicas, preset }: ClusterFile,
  remedy: string,
): void {
  if (preset !== undefined) return;
  const recommended = recommendShards({ nodes: nodes.length, replicas }).shards;
  const ofShards =
    given !== undefined || shards === recommended
      ? ""
      : ` The cluster has the default of ${countOf(shards, "shard")}, but sherd recommends ${recommended} for ${countOf(nodes.length, "node")}. To get that number, ${remedy}.`;
  process.stderr.write(`${PRESET_RECOMMENDATION}${ofShards}\n`);
}
