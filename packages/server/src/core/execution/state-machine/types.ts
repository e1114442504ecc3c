import type { Level, Paging, Slot } from "../../base/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { RowToFetch, ScannedKey } from "../../storage/store/index.ts";
import type { LargeReplyLimits } from "../admission/index.ts";
import type { ABORTED, CommandSpec, Reply } from "../commands/index.ts";
import type { AppliedState } from "./applied.ts";
import type { ChangeObserver, WriterId } from "./change-observer.ts";
import type { ClientSessionLimits } from "./client-sessions.ts";
import type { ClusterSnapshotStep } from "./cluster-snapshot-format.ts";
import type { CommandLimits } from "./command-limits.ts";
import { type JobReplica, type JobServices, type LeaderJob } from "./feature.ts";
import { type Decisions } from "./features/decisions.ts";
import { type SlotSource } from "./moves/source.ts";
import type { SessionLimits } from "./node-sessions.ts";
import type { ReadyKeyTracker } from "./ready-keys.ts";
import type { RestartTracker } from "./restart-tracker.ts";
import type { SlicedRead } from "./sliced-transaction.ts";
import { type LockingBatch } from "./two-phase/locking-batch.ts";

/** Overrides of the production limits. The simulator lowers them so that short runs reach them. */
export interface ShardLimits {
  /** These decide how entries are applied, so they must be the same on all replicas for ever. */
  readonly sessions?: SessionLimits | undefined;
  readonly clientSessions?: ClientSessionLimits | undefined;
  readonly escalatedPipelinesMax?: number | undefined;
  readonly command?: CommandLimits | undefined;
  readonly paging?: Paging | undefined;
  /** These also decide how entries are applied. */
  readonly replies?: LargeReplyLimits | undefined;
  /** Overrides APPLY_CLOCK_CHECK_BYTES. */
  readonly clockCheckBytes?: number | undefined;
  /** Overrides WAIT_FROM_WORK_BYTES. */
  readonly waitFromWorkBytes?: number | undefined;
  /** Overrides WARMED_FROM_KEYS. */
  readonly warmedFromKeys?: number | undefined;
}

/** Receives the replies of an entry, one for each command and in their order. */
export interface ReplySink {
  reply(position: number, reply: Reply): void;
  writerAt?(position: number): WriterId | undefined;
}

/** The key counts of one database. */
export interface DatabaseKeys {
  readonly keys: number;
  /** How many of the keys have a TTL. */
  readonly expiring: number;
  /** The number that the store uses for the database, which SWAPDB can change (see `Keyspace.database`). */
  readonly number: number;
}

/** A read that is about to run. */
export interface Read {
  readonly request: { readonly spec: CommandSpec; readonly slot: Slot };
  readonly args: readonly Uint8Array[];
}

/** Counters and look-ups about the keys of a state. None of them scans. */
export interface KeyspaceView {
  /** The stored keys of all databases, including those that have expired and are not deleted yet. */
  readonly keys: number;
  /** How many of `keys` have a TTL. */
  readonly expiringKeys: number;
  /** How many of `keys` are hashes in which a field has a TTL. */
  readonly hashesWithTtls: number;
  keysInSlot(slot: Slot): number;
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
 * Runs reads on the present state. To avoid allocations, the details of the last `run` are left in fields until the
 * next call.
 */
export interface StateReader {
  /**
   * Runs a read. Keys that have expired by log time or by `clockMs` are not seen. `seed` chooses random elements, and
   * must be the same for every attempt. The result is ABORTED if rows are `missing`, or if the read was `stopped`
   * or `locked`.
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
   * The last read was linearizable and has met keys that `lockingBatch` has locked. It must run again when that has
   * finished.
   */
  readonly isBlockedByLock: boolean;
  /** Call when the last read has missed rows, with the `restarts` of that run. Pass the result to its next run. */
  recordCacheMiss?(restarts: RestartTracker | undefined): RestartTracker;
  /** The rows that the last read needs and that are not in memory. */
  readonly missingRows: readonly RowToFetch[];
  /** The last read would have done more work than `workMax`, or has reached the end of a time slice of `slices`. */
  readonly wasPreempted: boolean;
  /**
   * The last read met a key that has expired by the leader's clock but not by log time. The caller must hold the reply
   * back until log time has passed the expiry. Otherwise a later leader with a slower clock could show the key again.
   */
  readonly awaitsLogTime: boolean;
  /**
   * The caller is about to send the last read's reply. This counts its hits and misses, and performs its scripts' side
   * effects.
   */
  completeRead(): void;
  /** Whether the read's reply may have changed since `applied.lsn` had the value `since`. */
  changedSince(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[], sinceLsn: number): boolean;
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
  /** The batch of the coordinator that holds locks in this shard. */
  readonly lockingBatch?: LockingBatch | undefined;
  /** The commit records. Only the coordinator's group stores them. */
  readonly decisions?: Decisions;
  readonly slotSource?: SlotSource;
  /** The group's leaders may hold read leases. Only shards have this. */
  readonly allowsLeases?: boolean;
  /** The state has more than its system rows: keys, or pages that wait for garbage collection. */
  readonly hasRows: boolean;
  /**
   * Applies a normal entry, or continues it, and returns undefined when the entry is complete. Otherwise `applied` says
   * how far it got, and the result lists the rows that the next command needs. The caller must fetch them, keep them
   * pinned until that command is done, and call again. The list is empty if `pause`, which is called now and then
   * between commands, has returned true.
   *
   * Throws SHERD_ENTRY_UNREADABLE if the entry cannot be decoded. The caller must then stop the replica.
   */
  apply(entry: Entry, replies: ReplySink | undefined, shouldYield?: () => boolean): readonly RowToFetch[] | undefined;
  /**
   * Set if the next command also needs all keys of a database. The value is the number that the store uses for the
   * database. The caller must read the keys and pass them to `takeKeys`.
   */
  readonly missingKeyList: number | undefined;
  /**
   * The keys must be those of the present state. They are forgotten when the command is done. The caller may stop
   * reading keys once they exceed LISTED_LONG_KEYS_BYTES_MAX, because the command then fails.
   */
  provideKeyList(database: number, keys: readonly ScannedKey[]): void;
  /**
   * A hint for prefetching: the rows that the entry will probably need and that are not in memory. It throws as `apply`
   * does.
   */
  rowsToPrefetch(entry: Entry): RowToFetch[];
  /** Call this after each entry. It returns what the entry asks of the replica's pins for cluster snapshots. */
  takeClusterSnapshotSteps?(): readonly ClusterSnapshotStep[];
  /** Reports written keys to `watch` from now on, instead of to the previous one. */
  trackReadyKeys(tracker: ReadyKeyTracker | undefined): void;
  /** Reports changed keys to `observer` from now on, instead of to the previous one. */
  observeChanges?(observer: ChangeObserver | undefined): void;
  /** Creates the background jobs that the replica runs for as long as it has this state machine. */
  leaderJobs(node: JobServices, replica: JobReplica): readonly LeaderJob[];
  /**
   * Writes the system rows (applied position, sessions, key counts) for the current state, because a flush is about to
   * begin.
   */
  saveSystemRows(): void;
}
