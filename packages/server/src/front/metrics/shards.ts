import type { ReplicaState } from "../../core/node/index.ts";
import { Role } from "../../core/raft/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, one } from "./samples.ts";

const heading = "Shards";
const { gauge, counter } = metricsUnder(heading);

/** Returns the `shard` label, which names a group as `sherd status` does. */
const shard = (replica: ReplicaState): { shard: string } => ({
  shard: replica.group === 0 ? "meta" : String(replica.group),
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
    help: "1 for the role that this node's replica of the shard has, 0 for the others.",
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
  perReplica("gauge", "sherd_raft_term", "Raft's term of the shard, as this replica knows it.", ({ term }) => term),
  perReplica(
    "gauge",
    "sherd_raft_commit_index",
    "The last entry that this replica knows to be committed.",
    ({ commit }) => commit,
  ),
  perReplica(
    "gauge",
    "sherd_raft_applied_index",
    "The last entry that this replica has applied.",
    ({ applied }) => applied,
  ),
  perReplica(
    "gauge",
    "sherd_raft_lag_entries",
    "Entries in this replica's log that it has not applied.",
    ({ lastIndex, applied }) => Math.max(0, lastIndex - applied),
  ),
  perReplica(
    "gauge",
    "sherd_raft_behind_entries",
    "Entries that the replica lacks of what its leader had half a second ago, and of what came since; 0 when it has that.",
    ({ behind }) => behind,
  ),
  perReplica(
    "counter",
    "sherd_raft_leader_changes_total",
    "How often the shard got another leader.",
    ({ leaderChanges }) => leaderChanges,
  ),
  perReplica(
    "gauge",
    "sherd_raft_stopped",
    "1 when the replica does not run, because its data is damaged.",
    ({ stopped }) => Number(stopped !== undefined),
  ),
  perReplica(
    "gauge",
    "sherd_replica_damaged",
    "1 when the replica votes and does not serve, because its rows are damaged, until it is made anew.",
    ({ damaged }) => Number(damaged !== undefined),
  ),
  perReplica("gauge", "sherd_keys", "Keys that the replica holds.", ({ keys }) => keys),
  perReplica("gauge", "sherd_sessions", "Sessions that the replica keeps replies for.", ({ sessions }) => sessions),
  {
    name: "sherd_snapshots_sent_total",
    type: "counter",
    heading,
    help: "Snapshots sent to other replicas of the shard, by result: ok, failed.",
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
    "Snapshots that replaced the replica's rows.",
    ({ snapshots }) => snapshots.installed,
  ),
  counter(
    "sherd_damaged_replicas_cleared_total",
    "Damaged replicas of this node whose places were given to new ones. If it grows, look after the disk.",
    ({ node }) => node.corruptReplicasRemoved,
  ),
  counter(
    "sherd_snapshot_sent_bytes_total",
    "Bytes of snapshots sent to other nodes.",
    ({ node }) => node.snapshotSentBytes,
  ),
  counter(
    "sherd_keyspace_hits_total",
    "Keys that reads answered by this node looked for and found.",
    ({ node }) => node.keyspace.hits,
  ),
  counter(
    "sherd_keyspace_misses_total",
    "Keys that reads answered by this node looked for and that were not there.",
    ({ node }) => node.keyspace.misses,
  ),
  counter(
    "sherd_expired_keys_total",
    "Keys that had ended, and were removed or replaced by entries that this node proposed.",
    ({ node }) => node.keyspace.expired,
  ),
  gauge("sherd_raft_memory_bytes", "Memory of the Raft core, for all shards.", ({ node }) => node.raftMemoryBytes),
];
