import type { ReplicaState } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, one } from "./samples.ts";

const heading = "Shards";
const { gauge, counter } = metricsUnder(heading);

/** Returns the `shard` label, which names a group as `sherd status` does. */
export const shard = (replica: ReplicaState): { shard: string } => ({
  shard: replica.group === 0 ? "meta" : replica.isCoordinator ? "coordinator" : String(replica.group),
});

const roleNames: readonly (readonly [keyof typeof Role, number])[] = Object.entries(Role) as [
  keyof typeof Role,
  number,
][];

/** Defines a metric with one sample for each replica on this node. */
const perReplica = (
  type: MetricDefinition["type"],
  name: string,
  help: string,
  value: (replica: ReplicaState) => number,
): MetricDefinition => ({
  name,
  type,
  heading,
  help,
  labels: ["shard"],
  collect: ({ node }) => each(node.replicas, shard, value),
});

export const SHARDS: readonly MetricDefinition[] = [
  {
    name: "sherd_raft_role",
    type: "gauge",
    heading,
    help: "1 for the current Raft role of this node's replica of the shard, and 0 for the other roles.",
    labels: ["shard", "role"],
    collect: ({ node }) =>
      node.replicas.flatMap((replica) =>
        each(
          roleNames,
          ([role]) => ({ ...shard(replica), role }),
          ([, role]) => Number(replica.role === role),
        ),
      ),
  },
  perReplica("gauge", "sherd_raft_term", "The replica's current Raft term.", ({ term }) => term),
  perReplica(
    "gauge",
    "sherd_raft_commit_index",
    "Index of the last entry that the replica knows to be committed.",
    ({ commit }) => commit,
  ),
  perReplica(
    "gauge",
    "sherd_raft_applied_index",
    "Index of the last entry that the replica has applied.",
    ({ applied }) => applied,
  ),
  perReplica(
    "gauge",
    "sherd_raft_lag_entries",
    "Entries in the replica's log that it has not applied yet.",
    ({ lastIndex, applied }) => Math.max(0, lastIndex - applied),
  ),
  perReplica(
    "gauge",
    "sherd_raft_behind_entries",
    "Entries by which the replica lags its leader. 0 if it has applied everything that the leader had half a second ago.",
    ({ behind }) => behind,
  ),
  perReplica(
    "gauge",
    "sherd_raft_apply_lag_seconds",
    "Estimated time that the replica needs to apply its committed entries. 0 unless it lags, which begins at 1 s.",
    ({ applyLagMs = 0 }) => applyLagMs / 1_000,
  ),
  perReplica(
    "counter",
    "sherd_raft_leader_changes_total",
    "Changes of leader that the replica has seen.",
    ({ leaderChanges }) => leaderChanges,
  ),
  perReplica(
    "gauge",
    "sherd_raft_stopped",
    "1 if the replica has stopped, because its data is corrupt, its history has split, or it could not apply a log entry.",
    ({ stopped }) => Number(stopped !== undefined),
  ),
  perReplica(
    "gauge",
    "sherd_replica_diverged",
    "1 if the replica has stopped because its group's history has split. It may have the only copy of acknowledged writes.",
    ({ hasDiverged }) => Number(hasDiverged === true),
  ),
  perReplica(
    "gauge",
    "sherd_replica_failed_command",
    "1 if the replica has stopped before a command that keeps failing. It keeps its data and votes, but serves no requests.",
    ({ failedCommand }) => Number(failedCommand !== undefined),
  ),
  perReplica(
    "gauge",
    "sherd_replica_damaged",
    "1 if the replica's rows are corrupt. Until it is rebuilt, it votes but serves no requests.",
    ({ damaged }) => Number(damaged !== undefined),
  ),
  perReplica(
    "gauge",
    "sherd_batch_locks_held_seconds",
    "Time for which the current cross-shard batch has held locks in the replica. 0 if there is none.",
    ({ locksHeldMs }) => locksHeldMs / 1_000,
  ),
  perReplica("gauge", "sherd_keys", "Keys in the replica.", ({ keys }) => keys),
  perReplica(
    "gauge",
    "sherd_sessions",
    "Client sessions (SHERD.OPEN) for which the replica stores replies, so that retried writes take effect only once.",
    ({ sessions }) => sessions,
  ),
  {
    name: "sherd_snapshots_sent_total",
    type: "counter",
    heading,
    help: "Snapshots sent to other replicas of the shard, by result: ok or failed.",
    labels: ["shard", "result"],
    collect: ({ node }) =>
      node.replicas.flatMap((replica) => [
        ...one(replica.snapshots.sent, { ...shard(replica), result: "ok" }),
        ...one(replica.snapshots.failed, { ...shard(replica), result: "failed" }),
      ]),
  },
  perReplica(
    "counter",
    "sherd_snapshots_installed_total",
    "Snapshots that the replica has received and installed.",
    ({ snapshots }) => snapshots.installed,
  ),
  counter(
    "sherd_damaged_replicas_cleared_total",
    "Corrupt replicas that were removed from this node in order to be rebuilt. If this grows, check the disk.",
    ({ node }) => node.corruptReplicasRemoved,
  ),
  counter(
    "sherd_snapshot_sent_bytes_total",
    "Bytes of snapshots sent to other nodes.",
    ({ node }) => node.snapshotSentBytes,
  ),
  counter(
    "sherd_keyspace_hits_total",
    "Successful key lookups by reads that this node served.",
    ({ node }) => node.keyspace.hits,
  ),
  counter(
    "sherd_keyspace_misses_total",
    "Lookups of missing keys by reads that this node served.",
    ({ node }) => node.keyspace.misses,
  ),
  counter(
    "sherd_expired_keys_total",
    "Expired keys that were deleted or overwritten. A key is counted only on the node that led its shard.",
    ({ node }) => node.keyspace.expired,
  ),
  counter(
    "sherd_evicted_keys_total",
    "Keys that were evicted to stay below `max-data-size`. A key is counted only on the node that led its shard.",
    ({ node }) => node.keyspace.evicted,
  ),
  gauge("sherd_raft_memory_bytes", "Memory used by the Raft core for all shards.", ({ node }) => node.raftMemoryBytes),
];
