import { databasesIn, type Level, type NodeId } from "../../base/index.ts";
import {
  comparisonOf,
  type MismatchStatus,
  type NodeLevels,
  type RespPortMode,
  toMismatchStatus,
  usersVersion,
} from "../../replication/cluster/index.ts";
import type { ArchiverCounts } from "../archive/leases.ts";
import { type StandbyStatus } from "../archive/standby-lag.ts";
import type { DataSizeStatus } from "../data-size/data-size.ts";
import type { CertificateStatus } from "./certificates.ts";
import type { PeerStatus } from "./link-graph.ts";
import type { GroupStatus, IndexReport, MoveState, Problem, ReplicaState, StatusModel } from "./model.ts";
import type { SetupStatus } from "./setup.ts";

/**
 * The public, serializable form of the status model. `/status` and embedded nodes return it, and `sherd status` reads
 * it from nodes of any release, so fields may be added but not renamed.
 */
export interface NodeStatus {
  readonly id: NodeId;
  readonly name: string;
  readonly ready: boolean;
  readonly mapVersion: number;
  readonly levels: LevelsStatus;
  readonly groups: readonly GroupStatus[];
  readonly peers: readonly PeerStatus[];
  /** Statistics, under the names that they have in `INFO sherd`. */
  readonly numbers: Readonly<Record<string, number>>;
  /** The reasons why the node is not ready, and any other abnormal conditions. */
  readonly problems: readonly Problem[];
  readonly dataSize?: DataSizeStatus;
  /** Only the node that coordinates a move of slots has this. */
  readonly move?: MoveState;
  /** The Unix time of the data in the cluster's latest backup, if one is recorded. */
  readonly lastBackupAtMs?: number;
  /** The newest restorable time of the continuous backup, or 0 if there is none yet. */
  readonly restorableToMs?: number;
  /** The numbers of archivers that this node has heard from lately. */
  readonly archivers?: ArchiverCounts;
  /** Only the nodes of a standby have this. */
  readonly standby?: StandbyStatus;
  /** The differences between replicas that no operator has acknowledged, if there are any. */
  readonly mismatches?: readonly MismatchStatus[];
  /** Only a node with search indexes has this. */
  readonly indexes?: readonly IndexReport[];
  /** Only a node with TLS has this. */
  readonly certificates?: readonly CertificateStatus[];
  /** The mode in effect. It is missing until the node has the current cluster map. */
  readonly respPortMode?: RespPortMode;
  /** The node's setting of this name. */
  readonly reportedRole?: StatusModel["reportedRole"];
  /** It is missing until the node has the current users. */
  readonly setup?: SetupStatus;
}

/** `NodeLevels` under the public names of its fields. */
export interface LevelsStatus {
  readonly newest: Level;
  readonly marked: Level;
  readonly least: Level;
  readonly without: readonly NodeId[];
  readonly created?: Level;
  readonly inForce: Level;
}

export function toNodeStatus(model: StatusModel): NodeStatus {
  const { mismatches } = comparisonOf(model.map);
  const { certificates = [] } = model;
  const indexes = model.indexes();
  const setup = model.setup?.();
  return {
    id: model.id,
    name: model.name,
    ready: model.ready,
    mapVersion: model.map.version,
    levels: toLevelsStatus(model.levels),
    groups: model.replicas.map(toGroupStatus),
    peers: model.peers.map(({ node, up, link }) => ({ node, up, link })),
    numbers: statusNumbers(model),
    problems: model.problems,
    dataSize: model.dataSize,
    ...(model.move !== undefined && { move: model.move }),
    ...(model.restorableToMs !== undefined && { restorableToMs: model.restorableToMs }),
    ...(model.archivers !== undefined && { archivers: model.archivers }),
    ...(model.standby !== undefined && { standby: model.standby }),
    ...(model.lastBackupAtMs !== undefined && { lastBackupAtMs: model.lastBackupAtMs }),
    ...(model.respPortMode !== undefined && { respPortMode: model.respPortMode }),
    ...(model.reportedRole !== undefined && { reportedRole: model.reportedRole }),
    ...(setup !== undefined && {
      setup: { ...setup, backupAgeMs: model.lastBackupAgeMs, archiveAgeMs: model.archiveAgeMs },
    }),
    ...(indexes.length > 0 && { indexes }),
    ...(certificates.length > 0 && { certificates }),
    ...(mismatches.length > 0 && { mismatches: mismatches.map(toMismatchStatus) }),
  };
}

function toLevelsStatus(levels: NodeLevels): LevelsStatus {
  const { newest, directoryLevel: marked, minPeerLevel: least, deadNodes: without, createdLevel, inForce } = levels;
  return { newest, marked, least, without, ...(createdLevel !== undefined && { created: createdLevel }), inForce };
}

function toGroupStatus(state: ReplicaState): GroupStatus {
  const { group, replica, role, term, level, leader, applied, commit, lastIndex, keys, behind, stopped, damaged } =
    state;
  const { copies = [], receivedBytes = 0, applyLagMs = 0 } = state;
  return {
    group,
    replica,
    role,
    term,
    level,
    leader,
    applied,
    commit,
    lastIndex,
    keys,
    behind,
    ...(applyLagMs > 0 && { applyLagMs }),
    ...(state.refusesAppends === true && { refusesAppends: true }),
    stopped,
    damaged,
    check: state.check,
    voterSets: state.voterSets,
    ...(copies.length > 0 && { copies }),
    ...(receivedBytes > 0 && { receivedBytes }),
    ...(state.indexes !== undefined && { indexes: state.indexes }),
    ...(state.failedCommand && { failedCommand: state.failedCommand }),
  };
}

/** Returns the statistics that both `NodeStatus` and `INFO sherd` show. */
export function statusNumbers(model: StatusModel): Record<string, number> {
  const { requests, store, disk, coordinator, atomicReads } = model;
  return {
    passes: model.iterations.count,
    requests_waiting: requests.waiting,
    forwards_open: requests.forwardsInFlight,
    forwards_total: requests.forwardsTotal,
    answers_held_bytes: requests.repliesHeldBytes,
    answers_postponed_total: requests.repliesPostponed,
    answers_dropped: requests.repliesDropped,
    coordinator_requests_total: coordinator.requests,
    coordinator_batches_total: coordinator.batches,
    coordinator_batch_requests_max: coordinator.batchRequestsMax,
    coordinator_fetch_rounds_total: coordinator.rounds,
    coordinator_retries_total: coordinator.retries,
    atomic_reads_total: atomicReads.reads,
    atomic_read_conflicts_total: atomicReads.conflicts,
    batch_locks_held_ms: Math.round(Math.max(0, ...model.replicas.map(({ locksHeldMs }) => locksHeldMs))),
    expiry_suspended_databases: databasesIn(model.expirySuspended).length,
    users_version: usersVersion(model.map),
    raft_memory_bytes: model.raftMemoryBytes,
    log_retained_bytes: model.walRetainedBytes,
    store_memtable_bytes: store.memtableBytes,
    store_cache_bytes: store.cacheBytes,
    store_cache_bytes_peak: store.cacheBytesPeak,
    store_pinned_bytes: store.pinnedBytes,
    store_filters_bytes: store.keyIndexBytes,
    store_cache_hits: store.cacheHits,
    store_cache_misses: store.cacheMisses,
    store_flushes: store.flushes,
    store_flushed_rows: store.flushedRows,
    clock_offset_ms: Math.round(model.clock.offsetMs),
    ...(disk.freeBytes !== undefined && { disk_free_bytes: disk.freeBytes }),
  };
}
