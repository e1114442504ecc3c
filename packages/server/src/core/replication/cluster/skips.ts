import type { GroupId, ReplicaId } from "../../base/index.ts";
import type { ClusterMap, CommandSkip } from "./types.ts";

/** Whether every replica of the group must skip the command with this LSN. */
export const isSkipped = ({ skips }: ClusterMap, group: GroupId, lsn: number): boolean =>
  skips?.some((skip) => skip.state === "decided" && skip.group === group && skip.lsn === lsn) === true;

/**
 * Whether the replica may have applied a command that its group has skipped, so that its rows must not be used. The fence
 * ends if a later recovery from a lost quorum has chosen the replica as the group's only copy.
 */
export function isFenced({ skips, recovery }: ClusterMap, replica: ReplicaId): boolean {
  const forcedAt = recovery?.forced.includes(replica) === true ? recovery.version : -1;
  return skips?.some(({ id, fenced }) => id >= forcedAt && fenced.includes(replica)) === true;
}

/** Returns the undecided request for which the replica must stay as it is. */
export const pendingSkipOf = ({ skips }: ClusterMap, replica: ReplicaId): CommandSkip | undefined =>
  skips?.find(({ state, kept }) => state === "fencing" && kept.some((one) => one.replica === replica));
