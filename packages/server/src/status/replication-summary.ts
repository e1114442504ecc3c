import { type GroupId, META_GROUP } from "../core/base/index.ts";
import type { GroupVoters } from "../core/node/index.ts";
import { type ClusterMap, membershipOf, metaGroupSize } from "../core/replication/cluster/index.ts";

/** Compares the wanted number of replicas with the groups' Raft configurations. */
export interface ReplicationSummary {
  /** The number of replicas that each shard and the coordinator's group should have. */
  readonly replicas: number;
  /** The groups that have another number of voters than they should. */
  readonly pending: readonly PendingGroup[];
}

interface PendingGroup {
  readonly group: GroupId;
  readonly wanted: number;
  readonly voters: number;
  /** The new replicas, which do not vote yet. */
  readonly learners: number;
}

export function summarizeReplication(
  map: ClusterMap,
  groups: readonly (Pick<GroupVoters, "replicas" | "voterSets"> & { readonly group: GroupId })[],
): ReplicationSummary {
  const { copies } = membershipOf(map);
  const pending = groups.flatMap(({ group, replicas, voterSets: [voters = []] }) => {
    const wanted = group === META_GROUP ? Math.min(copies, metaGroupSize(map)) : copies;
    // The meta group's size follows the number of nodes, so it may have more voters than the shards.
    const isReached = group === META_GROUP ? voters.length >= wanted : voters.length === wanted;
    if (isReached || map.membership === undefined) return [];
    const learners = replicas.filter(({ replica, leaves }) => leaves === undefined && !voters.includes(replica)).length;
    return [{ group, wanted, voters: voters.length, learners }];
  });
  return { replicas: copies, pending };
}

export function describeReplication({ replicas, pending }: ReplicationSummary): string {
  const sumOf = (sign: 1 | -1): number =>
    pending.reduce((sum, { wanted, voters }) => sum + Math.max(0, sign * (wanted - voters)), 0);
  const [missing, surplus] = [sumOf(1), sumOf(-1)];
  return [
    `Replicas per shard: ${replicas}.`,
    ...(missing > 0 ? [`The cluster has yet to add ${missing} in all.`] : []),
    ...(surplus > 0 ? [`The cluster has yet to remove ${surplus} in all.`] : []),
  ].join(" ");
}
