/**
 * node: runs many Raft groups in one process (Multi-Raft). All replicas of a node share one Raft core, one write-ahead
 * log (WAL), one store and one event loop.
 *
 * A write, such as SET or HSET, passes through these files:
 * 1. `write-cost-estimator.ts` tells admission control whether the write is expensive.
 * 2. `node.ts`, which implements the interface in `api.ts`, finds the write's shard and hands the write to routing.
 * 3. `event-loop.ts` runs the next iteration. In it, `replica-scheduler.ts` lets the shard's leader propose its queued
 *    writes as one entry.
 * 4. `raft-events.ts` sends the Raft core's messages to the followers, and `persist-queue.ts` appends the entry to the
 *    WAL.
 * 5. `peer-events.ts` passes the followers' acknowledgements to the Raft core. When the entry is committed, the replica
 *    applies it and replies.
 *
 * The rest of the folder:
 * - `open.ts` starts a node from its disk, and `wiring.ts` constructs the node's components.
 * - `replica-host.ts` provides the services that a replica needs from its node. `replica-reconciler.ts` creates and
 *   deletes replicas.
 * - `archive/` provides logs and snapshots to the archiver of a continuous backup.
 * - `cluster-map/` keeps the node's copy of the cluster map, and proposes changes to the map.
 * - `key-changes/` carries keyspace notifications and cache invalidations between nodes.
 * - `listing-scope/` remembers the slots that clients may still expect SCAN to cover on this node, and knows
 *   which node reports each shard in KEYS and DBSIZE.
 * - `lost-quorum/` is the node's part of `sherd cluster recover`.
 * - `status/` collects the data from which INFO, the metrics and `/status` are rendered.
 *
 * Invariants
 * - The Raft core runs only within an event-loop iteration. Other events only queue input for it and request an
 *   iteration.
 * - An iteration combines its output to the WAL, to each peer and to each client into few writes.
 * - A Raft message that reports stored state, such as a vote, is sent only after that state is durable
 *   (`persist-queue.ts`).
 *
 * This folder does not choose leaders (`leadership/`), route requests (`routing/`), open files or sockets, or parse
 * RESP.
 */

export { TIME_WITHDRAWN } from "../archive/index.ts";
export type { LeaderHint } from "../replication/leadership/index.ts";
export type { Published } from "../replication/messages/index.ts";
export type { HotKey, Request } from "../replication/replica/index.ts";
export type { NodeApi } from "./api.ts";
export { onDemotion } from "./archive/demotions.ts";
export { FenceRepair } from "./archive/fence-repair.ts";
export { LoadGuard } from "./archive/load-guard.ts";
export { ReadOnlySwitch } from "./archive/read-only-switch.ts";
export { ArchiveSource } from "./archive/source.ts";
export { StandbyRelease } from "./archive/standby-release.ts";
export { BacklogLimit, WriteLimiter } from "./catch-up/index.ts";
export type { ChangeMembers } from "./cluster-map/operator-changes.ts";
export { SafeSettings } from "./cluster-map/safe-settings.ts";
export type { ChangeUsers } from "./cluster-map/user-changes.ts";
export type { DataSizeStatus } from "./data-size/data-size.ts";
export { DiskMonitor, ElectionGuard, LeadershipBackoff, OperationAges } from "./disk-health/index.ts";
export { SkipDecider, type SkipOrder, StoppedReplicas, skippedFileOf } from "./failed-commands/index.ts";
export { HistoryGuard } from "./history-guard.ts";
export {
  type ChangeListener,
  ChangeReceiver,
  FEED_SILENCE_MS,
  type KeyChanges,
} from "./key-changes/index.ts";
export { Listers, SUM_MS_MAX } from "./listing-scope/listers.ts";
export { ListingScope } from "./listing-scope/listing-scope.ts";
export { FALLBACK_IDLE_MS, FALLBACK_PERIOD_BATCHES, LOCK_RETRIES_MAX, LockConflicts } from "./lock-conflicts.ts";
export { mapOfWholeLog } from "./lost-quorum/recovery-survey.ts";
export { movedTo } from "./moved.ts";
export { LinkRecord, NetworkMonitor, ProcessStalls } from "./network-health/index.ts";
export { Node } from "./node.ts";
export { openNode } from "./open.ts";
export { CLIENT_QUERY_MS_MAX } from "./peer-clients.ts";
export type { PeerQueries, QueryFailure } from "./peer-queries.ts";
export {
  EventReceiver,
  type LocalSubscribers,
  MessageReceiver,
  Publisher,
  ShardSender,
  SubscriberCounter,
} from "./pubsub/index.ts";
export type { ReplicationProgress } from "./replication-progress.ts";
export type { CertificateStatus } from "./status/certificates.ts";
export type { LatencySource } from "./status/collector.ts";
export {
  type DomainKind,
  FailureDomains,
  type GroupVoters,
  hasConnectedQuorum,
  type QuorumRisk,
} from "./status/fault-tolerance.ts";
export { LinkGraph } from "./status/link-graph.ts";
export type {
  CheckStatus,
  GroupStatus,
  IndexReport,
  KeyCounts,
  KeyCountsByShard,
  MoveState,
  Problem,
  ReplicaState,
  ShardUsage,
  StatusModel,
} from "./status/model.ts";
export { describeGroups, listed } from "./status/names.ts";
export { type LevelsStatus, type NodeStatus, statusNumbers, toNodeStatus } from "./status/node-status.ts";
export { type CoordinationReason, newPathCounts, type OrderCounts, type StallReason } from "./status/path-counts.ts";
export { ServingMonitor } from "./status/serving-monitor.ts";
export type { SetupStatus } from "./status/setup.ts";
export { TickClock } from "./tick-clock.ts";
export type { TickListener } from "./tick-schedule.ts";
export { UniqueNumbers } from "./unique-numbers.ts";
export { WriteCostEstimator } from "./write-cost-estimator.ts";
