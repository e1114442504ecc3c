/** The options that `plan`, `cluster create` and `cluster grow` share. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { NODES_MAX, SLOT_COUNT } from "../../core/base/index.ts";
import { recommendShards } from "../../core/replication/cluster/index.ts";
import { nameSchema } from "../../planning/cluster-file.ts";
import type { HostLayout } from "../../planning/host-layout.ts";
import {
  defaultShards,
  PRESET_DEFAULT,
  PRESET_HELP,
  PRESET_NAMES,
  type PresetName,
  presetFieldOf,
  SHARDS_DEFAULT,
} from "../../planning/preset.ts";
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
    `number of shards, or "recommended" for the fewest that give every node a replica (default: recommended, or ${SHARDS_DEFAULT} with the preset cluster and one node per host)`,
  ).argParser(parseShardCount);

export const presetOption = (): Option =>
  new Option("--preset <name>", PRESET_HELP).choices(PRESET_NAMES).default(PRESET_DEFAULT);

/** The number of shards of a new cluster, which has no data and no requests yet. */
export function initialShards(
  { shards, preset, nodesPerHost = 1 }: HostLayout & { readonly shards?: ShardCount; readonly preset: PresetName },
  hosts: number,
  replicas: number,
): number {
  const count = shards ?? (nodesPerHost === 1 ? defaultShards(presetFieldOf(preset), hosts, replicas) : "recommended");
  return count === "recommended" ? recommendShards({ nodes: hosts * nodesPerHost, replicas }).shards : count;
}
