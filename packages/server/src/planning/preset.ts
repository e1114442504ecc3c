import { PRESETS, type Preset, recommendShards } from "../core/replication/cluster/index.ts";
import { type ClusterFile, originalNodesOf } from "./cluster-file.ts";

export const SHARDS_DEFAULT = 5;

export const PRESET_HELP =
  "make a new cluster behave like one Redis: the recommended number of shards, respPortMode single, closeWhenCutOff, ordered pipelines and paged scans; explicit settings win";
export const PRESET_RECOMMENDATION =
  "For programs that were written for one Redis, create the cluster with `--preset redis`.";
export const PRESET_IGNORED =
  "The preset has no effect, because the cluster was created without it. To change its settings, see docs/guide/install.md#the-preset";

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
