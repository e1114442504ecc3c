import { PRESETS, type Preset, recommendShards } from "../core/replication/cluster/index.ts";
import { type ClusterFile, originalNodesOf } from "./cluster-file.ts";

/** A preset chooses what the clients of a new cluster see. It never chooses how safe they are. */
export const PRESET_NAMES = ["redis", "cluster"] as const;
export type PresetName = (typeof PRESET_NAMES)[number];
export const PRESET_DEFAULT: PresetName = "redis";

/** The number of shards with the preset `cluster`. */
export const SHARDS_DEFAULT = 5;

export const PRESET_HELP: string = `what the clients of a new cluster see: with redis, one server that keeps pipelines in order; with cluster, a Redis Cluster of ${SHARDS_DEFAULT} shards; explicit settings win`;
export const PRESET_IGNORED =
  "The preset has no effect, because the cluster was created with another one. To change its settings, see docs/guide/install.md#the-preset";

/**
 * Returns the field `preset` of a new cluster's file. The cluster's id covers that field, so a file without it must mean
 * `cluster` for ever, whatever the default is.
 */
export const presetFieldOf = (name: PresetName = PRESET_DEFAULT): Preset | undefined =>
  name === "cluster" ? undefined : name;

export const presetNameOf = ({ preset }: Pick<ClusterFile, "preset">): PresetName => preset ?? "cluster";

/** The number of shards of a new cluster for which none is given. The Helm chart has the same rule. */
export const defaultShards = (preset: Preset | undefined, nodes: number, replicas: number): number =>
  preset === undefined ? SHARDS_DEFAULT : recommendShards({ nodes, replicas }).shards;

/**
 * Returns the file, and each file that it may have been before a preset was added or removed. A running cluster ignores
 * that edit. The Helm chart generates the file, so the default number of shards may have changed with the preset.
 */
export function presetVariantsOf(file: ClusterFile): ClusterFile[] {
  const shardsWith = (preset: Preset | undefined): number =>
    defaultShards(preset, originalNodesOf(file).length, file.replicas);
  const hasDefaultShards = file.shards === shardsWith(file.preset);
  return [undefined, ...PRESETS].flatMap((preset) => {
    const counts = new Set([file.shards, hasDefaultShards ? shardsWith(preset) : file.shards]);
    return Array.from(counts, (shards) => ({ ...file, preset, shards }));
  });
}
