import { databasesIn } from "../../core/base/index.ts";
import { comparisonOf, originalIdOf } from "../../core/replication/cluster/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, one } from "./samples.ts";

const { gauge, counter, histogram } = metricsUnder("Node");

export const NODE: readonly MetricDefinition[] = [
  {
    name: "sherd_info",
    type: "gauge",
    heading: "Node",
    help: "Always 1. The labels give the node's name and version, and the id that its cluster was created with. Unlike the id in `sherd status`, that one never changes.",
    labels: ["node", "version", "cluster_id"],
    collect: ({ node, version }) => one(1, { node: node.name, version, cluster_id: originalIdOf(node.map) }),
  },
  gauge("sherd_ready", "1 if the node is serving and has caught up, as reported by /readyz; otherwise 0.", ({ node }) =>
    Number(node.ready),
  ),
  {
    name: "sherd_disk_free_bytes",
    type: "gauge",
    heading: "Node",
    help: "Free space on the file system that holds the node's data.",
    labels: [],
    // There is no sample until the disk has been checked for the first time.
    collect: ({ node }) => (node.disk.freeBytes === undefined ? [] : one(node.disk.freeBytes)),
  },
  gauge("sherd_disk_full", "1 while the disk is nearly full, so that the node gives up its leaderships.", ({ node }) =>
    Number(node.disk.full),
  ),
  {
    name: "sherd_data_size_bytes",
    type: "gauge",
    heading: "Node",
    help: "Logical size of the whole cluster's data. There is no sample until all shards have been counted.",
    labels: [],
    collect: ({ node }) => (node.dataSize.isComplete ? one(node.dataSize.bytes) : []),
  },
  {
    name: "sherd_max_data_size_bytes",
    type: "gauge",
    heading: "Node",
    help: "The setting `max-data-size`, or 0 for no ceiling and on a standby. The label is `maxmemory-policy`.",
    labels: ["policy"],
    collect: ({ node }) => one(node.dataSize.maxBytes, { policy: node.dataSize.policy }),
  },
  gauge("sherd_data_full", "1 while writes that add data fail with OOM.", ({ node }) => Number(node.dataSize.isFull)),
  {
    name: "sherd_eviction_delayed_writes_total",
    type: "counter",
    heading: "Node",
    help: "Writes that had to wait because eviction was behind.",
    labels: [],
    collect: ({ node }) => one(node.dataSize.delayedWrites),
  },
  gauge(
    "sherd_expiry_suspended_databases",
    "Databases in which expiry is suspended for a migration, according to this node's replicas.",
    ({ node }) => databasesIn(node.expirySuspended).length,
  ),
  gauge("sherd_map_version", "Version of this node's copy of the cluster map.", ({ node }) => node.map.version),
  {
    name: "sherd_last_backup_age_seconds",
    type: "gauge",
    heading: "Node",
    help: "Age of the data in the cluster's latest backup, which may be a continuous one. There is no sample until a backup has been recorded.",
    labels: [],
    collect: ({ node }) => (node.lastBackupAgeMs === undefined ? [] : one(node.lastBackupAgeMs / 1_000)),
  },
  {
    name: "sherd_archive_restorable_timestamp_seconds",
    type: "gauge",
    heading: "Node",
    help: "Newest Unix time that the continuous backup can restore, or 0 while it lacks a complete base. Of several destinations, the one that is furthest behind counts. There is no sample without a continuous backup.",
    labels: [],
    collect: ({ node }) => (node.restorableToMs === undefined ? [] : one(node.restorableToMs / 1_000)),
  },
  {
    name: "sherd_archivers",
    type: "gauge",
    heading: "Node",
    help: "Archivers that this node has heard from in the last 10 s, with the state `active` or `waiting`. Take the maximum over the nodes. Only the restorable time shows that an active one stores anything. There is no sample without a continuous backup.",
    labels: ["state"],
    collect: ({ node: { archivers } }) =>
      archivers === undefined
        ? []
        : [...one(archivers.active, { state: "active" }), ...one(archivers.waiting, { state: "waiting" })],
  },
  {
    name: "sherd_standby_lag_seconds",
    type: "gauge",
    heading: "Node",
    help: "Age of a standby's data, or the time since its load began. Take the minimum over the nodes. Other clusters have no sample.",
    labels: [],
    collect: ({ node }) => (node.standby === undefined ? [] : one(node.standby.lagMs / 1_000)),
  },
  {
    name: "sherd_replica_check_age_seconds",
    type: "gauge",
    heading: "Node",
    help: "Time since the last complete comparison of replicas, for the shard on this node that has waited longest. There is no sample until each has had one.",
    labels: [],
    collect: ({ node }) => (node.lastCheckAgeMs === undefined ? [] : one(node.lastCheckAgeMs / 1_000)),
  },
  {
    name: "sherd_replica_check_rows_total",
    type: "counter",
    heading: "Node",
    help: "Rows that this node has read to compare replicas.",
    labels: [],
    collect: ({ node }) => one(node.checkedRows),
  },
  gauge(
    "sherd_replica_mismatches",
    "Differences between replicas in the cluster that no operator has acknowledged.",
    ({ node }) => comparisonOf(node.map).mismatches.length,
  ),
  {
    name: "sherd_peer_up",
    type: "gauge",
    heading: "Node",
    help: "1 while this node and the peer are connected in both directions.",
    labels: ["peer"],
    collect: ({ node }) =>
      each(
        node.peers,
        ({ name }) => ({ peer: name }),
        ({ up }) => Number(up),
      ),
  },
  {
    name: "sherd_peer_messages_dropped_total",
    type: "counter",
    heading: "Node",
    help: "Messages to the peer that were dropped because its send queue was full, which means that the peer or the network is too slow. Messages to a disconnected peer are not counted.",
    labels: ["peer"],
    collect: ({ node }) =>
      each(
        node.peers,
        ({ name }) => ({ peer: name }),
        ({ droppedMessages }) => droppedMessages,
      ),
  },
  gauge(
    "sherd_clock_offset_seconds",
    "This host's clock minus the time on which a majority of the clocks agrees.",
    ({ node }) => node.clock.offsetMs / 1_000,
  ),
  gauge(
    "sherd_time_known",
    "1 if a majority of the clocks has agreed on the time since the node started.",
    ({ node }) => Number(node.clock.isKnown),
  ),
  gauge(
    "sherd_log_time_ahead_seconds",
    "How far the time of a shard that this node leads is ahead of the clocks, if that is more than 5 s.",
    ({ node }) => Math.max(0, ...node.logTimesAhead.map(({ aheadMs }) => aheadMs)) / 1_000,
  ),
  histogram("sherd_pass_duration_seconds", "Duration of event-loop iterations.", ({ node }) => node.iterations),
  gauge(
    "sherd_requests_waiting",
    "Requests that are waiting for a reachable leader.",
    ({ node }) => node.requests.waiting,
  ),
  gauge(
    "sherd_backlogged_clients",
    "Clients whose next write waits on this node, because they send writes faster than the shard applies them.",
    ({ node }) => node.clientsWaitingForBudget,
  ),
  gauge(
    "sherd_requests_forwarded",
    "Requests that were forwarded to another node and have no reply yet.",
    ({ node }) => node.requests.forwardsInFlight,
  ),
  counter(
    "sherd_forwarded_requests_total",
    "Requests forwarded to another node. A request that has to be forwarded again, for example after a change of leader, counts again.",
    ({ node }) => node.requests.forwardsTotal,
  ),
];
