import { type DatabaseSet, type Level, type Paging, type Slot } from "../../base/index.ts";
import type { Entry } from "../../raft/index.ts";
import { type MeasuredSize, type RowToFetch } from "../../storage/store/index.ts";
import type { LargeReplyLimits } from "../admission/index.ts";
import type { ABORTED, CommandSpec, EventPosition, Reply, WriteFence } from "../commands/index.ts";
import type { AppliedState } from "./applied.ts";
import type { ApplyResult } from "./apply-result.ts";
import type { RestartTracker } from "./cache-misses/restart-tracker.ts";
import { type JobReplica, type JobServices, type LeaderJob } from "./feature.ts";
import type { ComparisonFeature } from "./features/comparison.ts";
import { type Decisions } from "./features/decisions.ts";
import { type KeyList } from "./keyspace/listed-slots.ts";
import type { CommandLimits } from "./limits/command-limits.ts";
import { type SlotSource } from "./moves/source.ts";
import type { ChangeObserver, WriterId } from "./notifications/change-observer.ts";
import type { ReadyKeyTracker } from "./notifications/ready-keys.ts";
import type { ClusterSnapshotStep } from "./reads/cluster-snapshot-format.ts";
import type { DocumentSource } from "./reads/document-source.ts";
import { type CommandGate, type LoggedCommand } from "./running/command-gate.ts";
import type { SlicedRead } from "./running/sliced-transaction.ts";
import type { ClientSessionLimits } from "./sessions/client-sessions.ts";
import type { SessionLimits } from "./sessions/node-sessions.ts";
import type { ReplyRoomLimits } from "./sessions/reply-room.ts";
import { type LockingBatch } from "./two-phase/locking-batch.ts";
import { type BatchId } from "./two-phase/wire.ts";

/** Overrides of the production limits. The simulator lowers them so that short runs reach them. */
export interface ShardLimits {
  /** Defaults to EVICTION_SAMPLE_KEYS. */
  readonly evictionSampleKeys?: number | undefined;
  readonly loadedScriptsMax?: number | undefined;
  /** See `memoryShareOf`. It applies to the reads and cross-shard requests that this node runs, and to the writes that it logs. */
  readonly memoryShare?: number | undefined;
  // These decide how entries are applied, so they must be the same on all replicas and can never change.
  readonly sessions?: SessionLimits | undefined;
  readonly clientSessions?: ClientSessionLimits | undefined;
  readonly replyRoom?: ReplyRoomLimits | undefined;
  readonly escalatedPipelinesMax?: number | undefined;
  readonly command?: CommandLimits | undefined;
  readonly paging?: Paging | undefined;
  readonly replies?: LargeReplyLimits | undefined;

  // These affect only timing.
  /** Overrides APPLY_CLOCK_CHECK_BYTES. */
  readonly clockCheckBytes?: number | undefined;
  /** Overrides BLOCKING_READS_FROM_WORK_BYTES. */
  readonly blockingReadsFromWorkBytes?: number | undefined;
  /** Overrides FIRST_BLOCKING_READS_MS. */
  readonly firstBlockingReadsMs?: number | undefined;
  /** Overrides QUEUE_WINDOW_JOBS. */
  readonly queueWindowJobs?: number | undefined;
  /** Overrides CPU_PREFETCH_SHARD_KEYS_MIN. */
  readonly cpuPrefetchShardKeysMin?: number | undefined;
}

/** Receives the replies of an entry, one for each command and in their order. */
export interface ReplySink {
  /** `hasPublished` says that the command's scripts have published numbered messages. */
  reply(position: number, reply: Reply, hasPublished?: boolean): void;
  /** Identifies the client that has sent the command at this position. */
  writerAt?(position: number): WriterId | undefined;
}

/** The key counts of one database. */
export interface DatabaseKeys {
  readonly keys: number;
  /** How many of the keys have a TTL. */
  readonly expiring: number;
  /** The physical database that holds the keys. SWAPDB can change it (see `Databases`). */
  readonly number: number;
}

/** A read that is about to run. */
export interface Read {
  readonly request: { readonly spec: CommandSpec; readonly slot: Slot };
  readonly args: readonly Uint8Array[];
}

/** Answers questions about a shard's keys from counters and from rows in memory. No method scans or fetches. */
export interface KeyspaceView {
  /** The stored keys of all databases, including those that have expired and are not deleted yet. */
  readonly keys: number;
  /** How many of `keys` have a TTL. */
  readonly expiringKeys: number;
  /** How many of `keys` are hashes in which a field has a TTL. */
  readonly hashesWithTtls: number;
  /** The databases in which expiry is suspended. A shard without slots may have an outdated set. */
  readonly suspended: DatabaseSet;
  keysInSlot(slot: Slot): number;
  /** The stored keys of a database by slot, even of slots that the shard does not own. The array stays up to date. */
  storedKeysBySlot(database: number): Uint32Array | undefined;
  database(number: number): DatabaseKeys;
  /** The hash slot of the key with this rank in slot order. The rank must be below the database's `keys`. */
  slotOfKey(rank: number, database: number): Slot;
  /**
   * The length of a key's value, or 0 if there is no such key. An expired key counts until it is deleted. Returns
   * undefined if the row's metadata is not in memory.
   */
  lengthOf(slot: Slot, key: Uint8Array): number | undefined;
}

/**
 * Runs read-only commands on the current state. To avoid allocations, `run` leaves the details of its result in fields,
 * which are valid until the next call.
 */
export interface StateReader {
  /**
   * Runs a read. If the result is ABORTED, the read must run again later, and `isBlockedByLock`, `wasPreempted` or
   * `missingRows` gives the reason.
   * - `clockMs` is the node's clock. The read does not see keys that have expired by it or by log time.
   * - `workMax` limits the work of a read that runs without waiting for admission control.
   * - `seed` chooses random elements. It must be the same for every run of one read.
   * - `slices` lets a transaction run in several time slices.
   * - `restarts` comes from `recordCacheMiss`.
   * - `isLinearizable` makes the read respect the locks of a cross-shard batch.
   */
  run(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    clockMs: number,
    workMax: number,
    seed: number,
    slices?: SlicedRead,
    restarts?: RestartTracker,
    isLinearizable?: boolean,
  ): Reply | typeof ABORTED;
  /**
   * The last read needs keys that `StateMachine.lockingBatch` has locked. It must wait until that batch has finished.
   */
  readonly isBlockedByLock: boolean;
  /** Call this when the last read has missed rows, with the `restarts` of that run. Pass the result to its next run. */
  recordCacheMiss?(restarts: RestartTracker | undefined): RestartTracker;
  /** The rows that the last read needs and that are not in memory. */
  readonly missingRows: readonly RowToFetch[];
  /** The last read would have done more work than `workMax`, or has reached the end of its time slice. */
  readonly wasPreempted: boolean;
  /**
   * The last read met a key that has expired by the leader's clock but not by log time. The caller must hold the reply
   * back until log time has passed the expiry. Otherwise a later leader with a slower clock could show the key again.
   */
  readonly awaitsLogTime: boolean;
  /**
   * Call this just before the last read's reply is sent. It counts the read in the keyspace statistics, and performs
   * its side effects: keyspace notifications, and those of its scripts.
   */
  completeRead(): void;
  /** Whether the read's reply may have changed since `applied.nextVersion` had the value `sinceVersion`. */
  changedSince(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    sinceVersion: number,
    ignoresExpiry?: boolean,
  ): boolean;
  /** Prefetches into the CPU cache the keys of up to PREFETCH_KEYS_MAX reads, starting at index `from`. */
  warmCpuCache?(reads: readonly Read[], from: number): void;
}

/** The state that a Raft group replicates: a shard's keys, or the cluster map. */
export interface StateMachine {
  readonly applied: AppliedState;
  /** The format level by which the next entry is applied. */
  readonly level: Level;
  readonly keyspace: KeyspaceView;
  readonly reads: StateReader;
  /** The number of commands that this object has applied. Only shards have this. */
  readonly commandCount?: number;
  /** The value of `commandCount` when the latest chunk of a move began to run. */
  readonly commandCountAtImport?: number;
  /** The cross-shard batch that holds locks in this shard. */
  readonly lockingBatch?: LockingBatch | undefined;
  /** The latest cross-shard batch that this shard has prepared or finished. */
  readonly lastBatch?: BatchId;
  /** The commit records. Only the coordinator's group stores them. */
  readonly decisions?: Decisions;
  /** What the leader needs to move slots to another shard. */
  readonly slotSource?: SlotSource;
  /** What search indexes are made from. Only shards have this. */
  readonly documents?: DocumentSource;
  /** The state of the comparison of replicas. The meta group has none. */
  readonly comparison?: Pick<ComparisonFeature, "progress" | "takeRange">;
  /** The group's leaders may hold read leases. Only shards have this. */
  readonly allowsLeases?: boolean;
  /** The number of the last pub/sub message in the applied entries. The meta group has none. */
  readonly lastMessage?: number;
  /**
   * The position after the last keyspace event that this object has applied, or the position at which it was loaded. It
   * is undefined below format level 10.
   */
  readonly eventsEnd?: EventPosition | undefined;
  /** Only shards have this. */
  readonly fence?: { readonly current: WriteFence | undefined };
  /** The state has more than its system rows: keys, or pages that wait for garbage collection. */
  readonly hasRows: boolean;
  /** The logical bytes in the slots that the shard owns. Only shards have this. */
  dataSize?(): MeasuredSize;
  /**
   * Applies a normal entry, as opposed to a configuration change, or continues to apply it. `replies` is undefined
   * unless this replica has proposed the entry. `shouldYield` is called from time to time, and returns true if the
   * time slice has ended. With `mayBlock`, a command may read its first missing rows at once, instead of aborting.
   *
   * `applied` tells how far an incomplete entry has got. Throws SHERD_ENTRY_UNREADABLE if the entry cannot be decoded,
   * and the caller must then stop the replica.
   */
  apply(
    entry: Entry,
    replies: ReplySink | undefined,
    shouldYield?: () => boolean,
    gate?: CommandGate,
    mayBlock?: boolean,
  ): ApplyResult;
  /**
   * Call this directly after `apply` has returned a cache miss. It returns rows that the next commands will probably
   * miss, and has no effect. `entries` are the partly applied entry and those after it, and must all have commands. It
   * takes only as many as it runs. Only shards have this.
   */
  lookAhead?(entries: Iterable<Entry>): RowToFetch[];
  /** Decodes the command at this position of the entry that is applied next. Only shards have this. */
  commandAt?(entry: Entry, position: number): LoggedCommand | undefined;
  /**
   * The keys must be those of the current state. They are dropped when the command is done. The caller may stop reading
   * once `longKeyBytesOf(keys)` exceeds LISTED_LONG_KEYS_BYTES_MAX, because the command then fails.
   */
  provideKeyList(list: KeyList): void;
  /**
   * A hint for prefetching: the rows that the entry will probably need and that are not in memory. It throws as `apply`
   * does.
   */
  rowsToPrefetch(entry: Entry): RowToFetch[];
  /**
   * Call this after each entry. It returns the entry's steps of a cluster snapshot, which tell the replica to keep the
   * present state of its rows readable, or to release that state.
   */
  takeClusterSnapshotSteps?(): readonly ClusterSnapshotStep[];
  /** Reports written keys to `tracker` from now on, instead of to the previous one. */
  trackReadyKeys(tracker: ReadyKeyTracker | undefined): void;
  /** Reports changed keys to `observer` from now on, instead of to the previous one. */
  observeChanges?(observer: ChangeObserver | undefined): void;
  /** Creates the background jobs that the replica runs for as long as it has this state machine. */
  leaderJobs(node: JobServices, replica: JobReplica): readonly LeaderJob[];
  /**
   * Call this when a flush begins. It writes the state that is kept in memory (the applied position, sessions, key
   * counts and so on) to system rows, so that the flush stores it atomically with the data.
   */
  saveSystemRows(): void;
}
