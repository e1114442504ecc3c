import type { GroupId, Lsn, ReplicaId } from "../../base/index.ts";
import type { ClusterMap, CommandSkip } from "./types.ts";

/** Whether every replica of the group must skip the command with this LSN. */
export const isSkipped = ({ skips }: ClusterMap, group: GroupId, lsn: Lsn): boolean =>
  skips?.some((skip) => skip.state === "decided" && skip.group === group && skip.lsn === lsn) === true;

/** Whether the replica may have applied a command that its group has skipped, so that its rows must not be used. */
export const isFenced = ({ skips }: ClusterMap, replica: ReplicaId): boolean =>
  skips?.some(({ fenced }) => fenced.includes(replica)) === true;

/** Returns the undecided request for which the replica must stay as it is. */
export const pendingSkipOf = ({ skips }: ClusterMap, replica: ReplicaId): CommandSkip | undefined =>
  skips?.find(({ state, kept }) => state === "fencing" && kept.some((one) => one.replica === replica));
