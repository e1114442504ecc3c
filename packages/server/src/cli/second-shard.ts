import { secondShardWarning } from "../advice/second-shard.ts";
import { PRESET_SETTINGS } from "../core/replication/cluster/index.ts";
import type { ClusterFile } from "../planning/cluster-file.ts";
import type { ClusterStatus } from "../status/status-summary.ts";

const warn = (lines: readonly string[]): void => void process.stderr.write(`warning: ${lines.join("\n")}\n`);

/** Call this for a new cluster. */
export function warnOfSeveralShards({ shards, preset }: ClusterFile): void {
  if (shards > 1) warn(secondShardWarning(preset !== undefined && PRESET_SETTINGS[preset].orderedPipelines === true));
}

/** Call this before slots move. */
export function warnOfFirstSplit({ splitWarning }: ClusterStatus): void {
  if (splitWarning !== undefined) warn(splitWarning);
}
