import {
  type DatabaseSet,
  type DurationHistogram,
  type GroupId,
  type Index,
  type Level,
  type NodeId,
  type ReplicaId,
  type SlotRange,
  type Term,
} from "../../base/index.ts";
import type { IndexingCounts } from "../../execution/indexing/index.ts";
import type { IndexState, KeyspaceStatistics } from "../../execution/state-machine/index.ts";
import type { Role } from "../../raft/index.ts";
import { type ClusterMap, type NodeLevels, type RespPortMode } from "../../replication/cluster/index.ts";
import type { CoordinatorCounts } from "../../replication/coordinator/index.ts";
import type { ClockState } from "../../replication/leadership/index.ts";
import { type CopyStatus, type FailedCommand } from "../../replication/replica/index.ts";
import type { RoutingCounts } from "../../replication/routing/index.ts";
import type { StoreStats } from "../../storage/store/index.ts";
import type { LogStats } from "../../storage/wal/index.ts";
import type { ArchiverCounts } from "../archive/leases.ts";
import { type StandbyStatus } from "../archive/standby-lag.ts";
import type { DataSizeStatus } from "../data-size/data-size.ts";
import type { DiskHealth } from "../disk-health/index.ts";
import type { NetworkHealth } from "../network-health/index.ts";
import type { CertificateStatus } from "./certificates.ts";
import type { DomainKind, QuorumRisk } from "./fault-tolerance.ts";
import type { PeerStatus } from "./link-graph.ts";
import type { PathCounts } from "./path-counts.ts";
import type { SetupStatus } from "./setup.ts";

/**
 * The state of a node at one moment. INFO, the metrics and `NodeStatus` are all rendered from this model.
 *
 * Collecting the fields takes time linear in the number of shards and nodes. Histograms are references to the live
 * ones, not copies, and the methods compute their results when they are called. Use a model at once, and do not keep
 * it. Counters start at zero with the process.
 */
export interface StatusModel extends NodeObservations {
  /**
   * True if the node accepts clients, and every replica on it is running, has a leader, has caught up and is not
   * rebuilding its indexes. A rolling restart may then proceed to the next node. Shards without slots are ignored, except
   * for the coordinator's.
   */
  readonly ready: boolean;
  /** Why clients are better off on another node. It is empty if they are not. See `ServingMonitor`. */
  readonly notServing: readonly NotServingReason[];
  readonly problems: readonly Problem[];
  readonly certificates?: readonly CertificateStatus[];
  readonly respPortMode?: RespPortMode | undefined;
  readonly reportedRole?: "all" | "elected" | undefined;
  /** This visits every user. */
  readonly setup?: () => SetupStatus | undefined;
}

export type NotServingReason = Problem["kind"] | "cut-off";

/** The part of the status model that is observed. Problems and readiness are derived from it. */
export interface NodeObservations {
  readonly id: NodeId;
  readonly name: string;
  readonly map: ClusterMap;
  /** See `NodeApi.mapIsCurrent`. */
  readonly mapIsCurrent: boolean;
  readonly levels: NodeLevels;
  readonly shuttingDown: boolean;
  /** Why the node refuses clients during the recovery from a lost quorum. */
  readonly recovering?: string | undefined;
  /** The nodes that new replicas are waiting for. See `BootstrapBarrier`. */
  readonly bootstrapWaitsFor: readonly NodeId[];
  /** All other nodes in the map. */
  readonly peers: readonly PeerState[];
  readonly replicas: readonly ReplicaState[];
  /** The groups whose leader is unknown or unreachable. Includes the meta group only if it has a replica here. */
  readonly leaderlessGroups: readonly GroupId[];
  /** The groups whose requests keep waiting or timing out on this node. See `StallMonitor`. */
  readonly stalledGroups: readonly GroupId[];
  /** The groups that no reachable replica can serve because of a failed command, each with the error for clients. */
  readonly stoppedShards?: ReadonlyMap<GroupId, { readonly text: string }>;
  /** See `Opening.waitingReason`. */
  readonly waitsForOldNodes: string | undefined;
  /** See `Opening.isOpen`. */
  readonly isOpen: boolean;
  /** `freeBytes` is undefined until the disk has been checked for the first time. */
  readonly disk: { readonly full: boolean; readonly freeBytes: number | undefined };
  readonly diskHealth: DiskHealth;
  readonly networkHealth: NetworkHealth;
  readonly dataSize: DataSizeStatus;
  readonly clock: ClockState;
  /** The groups that this node leads whose log time is far ahead of the cluster's time. */
  readonly logTimesAhead: readonly { readonly group: GroupId; readonly aheadMs: number }[];
  /** The durations of event-loop iterations. */
  readonly iterations: DurationHistogram;
  readonly requests: RoutingCounts;
  readonly clientsWaitingForBudget: number;
  /** The work that this node has done while it was the coordinator. */
  readonly coordinator: Readonly<CoordinatorCounts>;
  /** Undefined unless this node coordinates a move of slots. */
  readonly move: MoveState | undefined;
  /** The Unix time of the data in the cluster's latest backup. Undefined if none is recorded. */
  readonly lastBackupAtMs: number | undefined;
  /** The newest restorable time of the continuous backup. It is 0 if there is none yet, and undefined without an archive. */
  readonly restorableToMs: number | undefined;
  /** The archivers that this node has heard from lately. Undefined without a continuous backup. */
  readonly archivers?: ArchiverCounts | undefined;
  /** The age of the later of `lastBackupAtMs` and `restorableToMs`. */
  readonly lastBackupAgeMs: number | undefined;
  /** The age of `restorableToMs`. */
  readonly archiveAgeMs?: number | undefined;
  /** Undefined unless the cluster is a standby. */
  readonly standby?: StandbyStatus | undefined;
  /** The age of the oldest last complete check among this node's shards. Undefined until each has had one. */
  readonly lastCheckAgeMs: number | undefined;
  /** The rows that this node has read in order to compare replicas. */
  readonly checkedRows: number;
  /** The databases in which expiry is suspended, according to this node's replicas. */
  readonly expirySuspended: DatabaseSet;
  readonly atomicReads: Readonly<AtomicReadCounts>;
  readonly pathCounts: Readonly<PathCounts>;
  readonly isCoordinatorSaturated: boolean;
  /** The exceptions after which the node has gone on. */
  readonly internalErrors: number;
  readonly wal: LogStats;
  readonly walRetainedBytes: number;
  readonly store: StoreStats;
  readonly raftMemoryBytes: number;
  readonly snapshotSentBytes: number;
  /** The copies that have begun again, by their cause. */
  readonly copyRestarts: ReadonlyMap<string, number>;
  /** The number of corrupt replicas that were removed from this node in order to be rebuilt. */
  readonly corruptReplicasRemoved: number;
  /** Keyspace hits, misses and expired keys. */
  readonly keyspace: Readonly<KeyspaceStatistics>;
  /** The number of keys in the shards that this node leads. */
  readonly keysLed: number;
  readonly indexing: IndexingCounts;
  /** The search indexes. The first call visits those of every replica. */
  indexes(): readonly IndexReport[];
  /**
   * Counts the keys of each database, in the shards that this node leads or in the whole cluster. The caller may pass
   * counts that it has read from the leaders. Any other shard's counts can lag behind acknowledged writes: they come
   * from the local replica, or else from the leader's hints, which are up to half a second old.
   */
  keysByDatabase(scope: "led" | "cluster", fromLeaders?: KeyCountsByShard): readonly KeyCounts[];
  /** Estimates the average expiry time of the keys that have a TTL. Returns undefined if there are none. */
  averageExpiryMs(): number | undefined;
  replicationOffsets(): ReplicationOffsets;
  /** For each group that this node leads and each kind of failure domain, whether the group survives the loss of one. */
  quorumRisks(): readonly {
    readonly group: GroupId;
    readonly domain: DomainKind;
    readonly risk: QuorumRisk | undefined;
  }[];
  /** Measures the shards that this node leads. This scans the memtable, and sends a request to the engine. */
  measureShards(done: (shards: readonly ShardUsage[]) => void): void;
}

/** The names of these fields are public. */
export interface ShardUsage {
  readonly group: GroupId;
  /** An estimate for one replica, which includes overwritten and deleted values until they are compacted. */
  readonly bytes: number;
  readonly commandsPerSecond: number;
}

/** A search index, summed over replicas. The names of these fields are public. */
export interface IndexReport {
  /** Unusual bytes are escaped. */
  readonly name: string;
  /** The replicas that have the definition, those of them that are building the index, and those on which it has failed. */
  readonly replicas: number;
  readonly building: number;
  readonly failed: number;
  /** The share of their keys that the replicas have indexed, on average. */
  readonly indexedShare: number;
  /** This rises while a build advances, even within one large slot. */
  readonly scanSteps: number;
  /** See `IndexStatus`. These two count only leaders, so that each document counts once. */
  readonly documents: number;
  readonly failures: number;
  readonly bytes: number;
  readonly segments: number;
}

/** The names of these fields are public. */
export interface MoveState {
  /** The range that is being copied. If `source` is undefined, the destination is instead deleting leftover rows. */
  readonly transfer:
    | (SlotRange & { readonly source: GroupId | undefined; readonly destination: GroupId; readonly bytes: number })
    | undefined;
  /** For how long nothing has been copied or deleted, although the rate limit allowed it. */
  readonly stalledMs: number;
  /** The transfers that have failed since the last handover. */
  readonly failures: number;
}

/** Counts this node's atomic reads of several shards, which try to do without the coordinator. */
export interface AtomicReadCounts {
  reads: number;
  /** The attempts that were repeated because a key had changed. */
  conflicts: number;
}

interface PeerState extends PeerStatus {
  readonly name: string;
  /** The messages to the peer that were dropped because its send queue was full. */
  readonly droppedMessages: number;
}

/** The state of a replica, as `/status` shows it. The names of these fields are public. */
export interface GroupStatus {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly role: Role;
  readonly term: Term;
  /** The format level at which the replica applies its next entry. */
  readonly level: Level;
  readonly leader: NodeId | undefined;
  readonly applied: Index;
  readonly commit: Index;
  readonly lastIndex: Index;
  readonly keys: number;
  /** The number of entries by which the replica lags its leader, or 0 if the lag is normal for a follower. */
  readonly behind: number;
  /** The estimated time to apply the committed entries, if the replica lags in applying. It could serve only after that. */
  readonly applyLagMs?: number | undefined;
  /** Set if the replica stores no more entries until it has applied some, because the WAL has no room for them. */
  readonly refusesAppends?: boolean | undefined;
  /** The error that has stopped the replica, if any. */
  readonly stopped: string | undefined;
  /** The corruption that was found in the replica's rows, if any. Such a replica votes but serves no requests. */
  readonly damaged: string | undefined;
  /** The command before which the replica has stopped, if any. The replica keeps its data and votes, but does not serve. */
  readonly failedCommand?: FailedCommand | undefined;
  /** Undefined for the meta group and for a vote-only replica. */
  readonly check?: CheckStatus | undefined;
  /** The copies to other replicas, if this one leads and has any. */
  readonly copies?: readonly CopyStatus[] | undefined;
  /** The compressed bytes of the snapshots that the replica has received since the node started, if any. */
  readonly receivedBytes?: number | undefined;
  /** The voters in the replica's Raft configuration. A joint one has two sets. */
  readonly voterSets?: readonly (readonly ReplicaId[])[] | undefined;
  /** Undefined unless the replica has search indexes. */
  readonly indexes?: IndexState | undefined;
}

/** The running or else the last comparison of a shard's replicas. The names of these fields are public. */
export interface CheckStatus {
  readonly isRunning: boolean;
  /** The latest reply to SHERD.VERIFY START before the check began, or 0. */
  readonly request: number;
  readonly rows: number;
  /** The names of the nodes whose replicas the check has not covered completely. */
  readonly missed: readonly string[];
  /** The Unix time at which the last check that covered all replicas has ended. */
  readonly lastCompleteAtMs: number | undefined;
}

export interface ReplicaState extends GroupStatus {
  /** See `Replica.hasDiverged`. */
  readonly hasDiverged?: boolean;
  /** The replica has stopped at a command, and has so many later entries that the WAL cannot be truncated. */
  readonly holdsWal?: boolean;
  readonly isCoordinator: boolean;
  /** True if the replica has not caught up with its leader. */
  readonly isCatchingUp: boolean;
  readonly isLearner?: boolean;
  /** See `IndexMonitor.isRebuilding`. */
  readonly isRebuildingIndexes?: boolean;
  /** For how long the cross-shard batch that holds locks in the replica has held them, or 0 if there is none. */
  readonly locksHeldMs: number;
  readonly leaderChanges: number;
  readonly sessions: number;
  readonly snapshots: { readonly sent: number; readonly failed: number; readonly installed: number };
}

export interface KeyCounts {
  readonly keys: number;
  /** The number of keys that have a TTL. */
  readonly expiring: number;
}

/** For each shard, its counts by the number of the database. */
export type KeyCountsByShard = ReadonlyMap<GroupId, readonly KeyCounts[]>;

/** Log indexes summed over the shards that this node leads. They stand in for Redis' replication offsets. */
export interface ReplicationOffsets {
  readonly applied: number;
  /** The sum of the match indexes of each other node's replicas. */
  readonly followers: ReadonlyMap<NodeId, number>;
}

/** An abnormal condition that a node reports about itself. */
export interface Problem {
  readonly kind:
    | "stopping"
    | "stop-announced"
    | "stop-delayed"
    | "not-met"
    | "recovering"
    | "map-unknown"
    | "no-leader"
    | "no-coordinator"
    | "old-format"
    | "replica-stopped"
    | "replica-diverged"
    | "command-failed"
    | "shard-stopped"
    | "replica-damaged"
    | "replica-mismatch"
    | "catching-up"
    | "learner-waiting"
    | "apply-lag"
    | "behind"
    | "index-failed"
    | "index-blocked"
    | "index-building"
    | "index-rebuilding"
    | "requests-stalled"
    | "batch-stuck"
    | "move-stuck"
    | "expiry-suspended"
    | "standby-loading"
    | "standby-behind"
    | "standby-doubtful"
    | "node-unreachable"
    | "clock-off"
    | "time-unknown"
    | "log-time-ahead"
    | "data-full"
    | "disk-full"
    | "disk-low"
    | "writes-slowed"
    | "copy-impossible"
    | "certificate-expiring"
    | "certificate-expired"
    | "certificate-unusable"
    | "disk-stuck"
    | "disk-slow"
    | "peer-disk"
    | "network-unstable"
    | "network-slow"
    | "network-partial"
    | "user-locked"
    | "setting-pending"
    | "setting-ignored";
  /** True if the node is not ready while the problem lasts. */
  readonly unready: boolean;
  /** A description for people. Its wording may change between releases. */
  readonly text: string;
}
