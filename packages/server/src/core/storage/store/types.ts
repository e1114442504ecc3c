/**
 * The store's interface. `Keyspace` is what commands use, and `Store` is what the node uses.
 *
 * The comments use three terms:
 * - The *engine* is the storage engine on disk, LevelDB.
 * - *System rows* hold a replica's metadata, such as its sessions and key counts. Clients cannot see them.
 * - An *event* is one call into core from outside, such as a completed disk write. Nothing else runs until it returns.
 */
import type { GroupId, Index, PrefixId, ReplicaId, SherdError, Slot, SlotRange } from "../../base/index.ts";
import type { IndexRoot } from "./indexes/index-root.ts";
import type { SegmentFile } from "./indexes/segment-file.ts";
import type { KeyCursor, KeyRange } from "./key-range.ts";
import type { KeyObserver, MissObserver, RowObserver } from "./observers.ts";
import type { PinnedRows } from "./pinned-rows.ts";
import type { Row, RowKind, RowMetadata, StagedPages } from "./row.ts";
import type { KeyspaceSize } from "./size/keyspace-size.ts";
import type { StoreStats } from "./stats.ts";

export type { KeyObserver, MissObserver, RowObserver } from "./observers.ts";
export type { StoreOptions } from "./options.ts";
export { NEVER_MS, NO_ROW, type Row, RowKind, type RowMetadata, type StagedPages } from "./row.ts";
export type { StoreStats } from "./stats.ts";

export interface RowKey {
  readonly slot: Slot;
  /** The key's bytes as a latin1 string. */
  readonly key: string;
}

/** A row to fetch from the engine. */
export interface RowToFetch extends RowKey {
  /** True if the caller needs only the row's metadata. */
  readonly metadataOnly?: boolean;
  /** True if the row is a page of a large value. `key` is then the page's name. */
  readonly isPage?: boolean;
}

/**
 * The priority of a fetch, which reads rows from the engine into memory.
 * - `now`: a command is waiting. When memory is short, the others give way to these fetches.
 * - `ahead`: a prefetch for a log entry that will be applied later.
 * - `background`: the fetch waits until the engine is idle, or shares an engine read with other fetches.
 */
export type FetchPriority = "now" | "ahead" | "background";

/** Selects one of two indexes: the expiry times of keys, or the earliest field expiry time of each hash. */
export type ExpiryKind = "keys" | "fields";

/** A key, and the time at which the key or one of its fields expires. */
export interface Expiry extends RowKey {
  readonly expiresAtMs: number;
}

export type { KeyCursor, KeyRange };

export interface ScannedKey extends RowKey {
  /** 0 if the key has no TTL, or if expiries were not requested. */
  readonly expiresAtMs: number;
  /** Present if expiries were requested. */
  readonly kind?: RowKind | undefined;
  /** Present if it was requested. For a value with pages, it is the whole head row. */
  readonly row?: RowMetadata | undefined;
}

/** The result of one step of a key scan: a consistent view of the range's first keys, ordered by slot and key. */
export interface ScannedKeys {
  readonly keys: readonly ScannedKey[];
  /** How many keys `wantedPrefix` has left out, except in a `KeyView`. The result then consists of whole slots. */
  readonly skipped?: number;
  /** True if the range has no further keys. Among deleted keys, a result can be empty and yet incomplete. */
  readonly complete: boolean;
  /** The result covers the range up to this position. It is the end of the range if `complete` is true. */
  readonly upTo: KeyCursor;
}

/** The keys of a database at one moment, whatever is written, flushed or cleared afterwards. */
export interface KeyView {
  readonly isClosed: boolean;
  /**
   * Like `Store.scanKeys`. `done` gets undefined if the view is closed, or its keyspace is dropped or corrupt. It may be
   * called before this method returns.
   */
  scan(
    range: Pick<KeyRange, "after" | "toSlot" | "keysMax" | "withExpiries" | "keyCounts" | "wantedPrefix" | "meter">,
    done: (keys: ScannedKeys | undefined) => void,
  ): void;
  close(): void;
}

/** Keeps fetched rows in memory. Call `release` once the entry or read that needs the rows has run. */
export interface Pins {
  release(): void;
}

/** Limits a fetch of rows whose sizes are unknown. The fetch subtracts the bytes that it reads. */
export interface FetchBudget {
  bytesLeft: number;
}

/** Decides whether a lookup may block until its row has been read from the engine. */
export interface BlockingReadPolicy {
  /** Called before each blocking read, and every few milliseconds during it. It must not use the store. */
  mayBlock(): boolean;
  /** Called when the read has ended, if it was allowed to begin. */
  endRead?(): void;
}

/** What the store needs from the replica that owns a keyspace. */
export interface KeyspaceOwner {
  /**
   * Called just before a flush freezes the keyspace. The owner must now put the system rows that describe its current
   * state, and must not change other rows. The call always comes between two commands, so a flush never contains half a
   * command.
   */
  onFreeze(): void;
  /**
   * Called when all changes up to `applied` are synced in the engine. They may still be only in the engine's own log.
   */
  onDurable(applied: Index): void;
  /** Called when all changes up to `applied` are in SSTables. Only then may the node's WAL drop those entries. */
  onFlushedToTables(applied: Index): void;
  /**
   * True if the keyspace has keys or pages. Otherwise it has only system rows, which are all in memory, so corruption
   * in the engine loses nothing.
   */
  readonly hasRows: boolean;
  /** True if no other replica has the rows. The store then never discards rows that are still readable. */
  readonly isOnlyCopy: boolean;
  /**
   * Called between commands when rows turn out to be corrupt. The replica must stop serving; other keyspaces are not
   * affected. If other replicas have the rows, the store has discarded them all (see `Keyspace.corruption`). Otherwise
   * they stay in the engine, and the next start serves what is readable.
   */
  onCorruption(error: SherdError): void;
}

/** One of the numbered Redis databases of a keyspace. */
export interface Database {
  readonly number: number;
  /** The key prefix under which the engine stores the database's rows. */
  readonly prefix: PrefixId;
}

/**
 * The rows of one replica. All reads and writes are synchronous and work on memory. A read returns undefined if its row
 * is not in memory; the caller must then `fetch` the row and try again.
 *
 * A `Slot` argument has the hash slot in its lower bits and the database number in its upper bits (`base/slots.ts`).
 * These are the store's database numbers. They differ from those that clients see after SWAPDB, and the owner
 * translates between them.
 */
export interface Keyspace {
  /** The key prefix under which the engine stores database 0 and the system rows. `clear` can change it. */
  readonly prefix: PrefixId;
  /**
   * Set if the rows were corrupt and were discarded. Such a keyspace has no rows, accepts no writes and completes no
   * fetch. Its system rows and applied index still work, so that the replica can still vote in Raft elections. The next
   * flush makes this state durable.
   */
  readonly corruption: SherdError | undefined;
  /** Discards all rows because the owner has found corruption. Call this between commands. */
  discardRows(error: SherdError): void;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly size: Pick<KeyspaceSize, "bytes" | "measure" | "maintain" | "isMaintained" | "pendingRows">;
  /**
   * Returns the key's row, null if the key does not exist, or undefined if the row must be fetched first.
   *
   * The row's payload is a view of the store's memory. With `isShared` (the default), the store never changes those
   * bytes, so a reply can reference them without a copy. Otherwise the payload is valid only until the row changes or
   * the current event ends.
   */
  get(slot: Slot, key: Uint8Array, isShared?: boolean): Row | null | undefined;
  /**
   * Returns one of these:
   * - the key's expiry time, or 0 if the key has no TTL
   * - NO_ROW if the key does not exist
   * - undefined if the row's metadata must be fetched first
   *
   * This is all that a command needs to know in order to overwrite or delete a key. For a key without a TTL, the store
   * can usually answer even if the row is not in memory.
   */
  expiryOf(slot: Slot, key: Uint8Array): number | undefined;
  /** Returns the key's type, or undefined if the key does not exist or its row is not in memory. */
  kindOf(slot: Slot, key: Uint8Array): RowKind | undefined;
  /** Queues the key in `bytes[from, to)` for `prefetchKeys`. Keys beyond PREFETCH_KEYS_MAX are ignored. */
  addPrefetchKey(slot: Slot, bytes: Uint8Array, from: number, to: number): void;
  /** Loads the rows of the queued keys into the CPU cache. This affects only the speed of later lookups. */
  prefetchKeys(): void;
  /** Estimates how often the key was accessed recently. The result differs between replicas. */
  accessCountOf(key: Uint8Array): number;
  /** Resets the idle time of the key that has just been looked up and found. `put` does so by itself. */
  touchLastKey(): void;
  touchAllKeys(): void;
  /** Returns at most the time since the key was touched on this node. The result differs between replicas. */
  idleSecondsOf(key: Uint8Array): number;
  /** Like `get`, but returns only the metadata. It can be in memory after a large value has been evicted. */
  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined;
  /**
   * Writes the key's row. The old row need not be in memory. Its expiry must be known, though, so that the key expiry
   * index can be updated: `expiryOf` must not return undefined. The same applies to `delete`.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  delete(slot: Slot, key: Uint8Array): void;
  /**
   * Returns a page of a large value, such as a B+tree node of a hash. The result is null if there is no such page, and
   * undefined if the page must be fetched first. Each page is a row with its own name, which clients never see as a
   * key. `isShared` is as in `get`.
   */
  page(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined;
  /** These are like `get` and `page` without sharing, but they count no access, and never read from the engine. */
  cachedRow(slot: Slot, key: Uint8Array): Row | null | undefined;
  cachedPage(slot: Slot, name: Uint8Array): Uint8Array | null | undefined;
  /**
   * Lets a command such as HSET change a few bytes of a key's row without rewriting the row. The row must be in memory.
   * This sets its version, resizes its payload to `length` bytes, and returns the payload followed by any spare
   * capacity. The caller must finish editing within the current event.
   *
   * `address` saves a lookup. Pass `lastAddress` if the row was read in the current event, and otherwise 0.
   *
   * Returns undefined if the payload is too large to edit in place. The caller must then put a new row.
   */
  editRowInPlace(slot: Slot, key: Uint8Array, length: number, version: number, address: number): Uint8Array | undefined;
  /** Like `editRowInPlace`, but for a page, which has no version. */
  editPageInPlace(slot: Slot, name: Uint8Array, length: number, address: number): Uint8Array | undefined;
  /**
   * The address in the store's memory of the row that `get` or `page` has just returned. Read it at once, because any
   * other lookup or write can change it. See `editRowInPlace`.
   */
  readonly lastAddress: number;
  /** Has the effect of `isShared` (see `get`) on a row or page that was read without it in the current event. */
  share(address: number): void;
  /** Returns the reusable memory that holds such a row or page, or undefined if the keyspace reuses none. */
  bufferAt(address: number): ArrayBufferLike | undefined;
  /** Writes a page, or deletes it if `page` is null. The old page need not be in memory. */
  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void;
  stagePages?(slot: Slot): StagedPages<Uint8Array>;
  /**
   * Records that the earliest field expiry of a hash changed from `beforeMs` to `afterMs`, where 0 means none. The
   * change is flushed with the rows of the same command. `Store.findExpired` sees it at once, except while that flush
   * is in flight.
   */
  setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void;
  /**
   * Lets the next flush replace a row of the field expiry index if it is stale (docs/formats/store.md). `actualMs` is
   * the key's earliest field expiry, or 0 for none. The caller must have read it in the same event.
   */
  repairFieldExpiry(listed: Expiry, actualMs: number): void;
  /**
   * Removes all keys, or those of one database, in constant time. System rows stay. Afterwards no lookup needs a fetch.
   *
   * The database continues under a new key prefix. The next flush switches to that prefix atomically, so a restart
   * finds either all of the old rows or none of them. The old rows are then deleted in the background.
   */
  clear(database?: number): void;
  /** Returns a database for `Store.scanKeys`, or undefined if the database was never written. */
  database(number: number): Database | undefined;
  /**
   * Loads rows into memory and pins them, so that they are not evicted. `done` is always called in a later event, even
   * if all rows were in memory. It is never called for a corrupt keyspace. The fetches of one event-loop iteration
   * share engine reads.
   *
   * `priority` defaults to `now`. A fetch with `background` can wait for as long as the pins of others keep memory short.
   *
   * After `done`, the caller must check its rows, and fetch again if one is missing. That can happen in four cases:
   * - The row was overwritten meanwhile, and its new version, which is not pinned, was evicted.
   * - The key does not exist, and the key index is incomplete in its slot.
   * - `budget` was used up, after which the fetch starts no further engine read.
   * - Memory is short, and the most urgent fetch that wanted the row had the priority `ahead`.
   */
  fetch(rows: readonly RowToFetch[], done: (pins: Pins) => void, priority?: FetchPriority, budget?: FetchBudget): void;
  /**
   * Makes `get`, `metadata`, `expiryOf` and `page` read a missing row from the engine with a blocking read, for as long
   * as `policy` allows it. Such rows are not pinned. The caller must turn this off again in the same event, by passing
   * undefined.
   */
  allowBlockingReads?(policy: BlockingReadPolicy | undefined): void;
  /**
   * Calls `run`, pins the rows and pages that it has read, and adds the pins to `held`. The rows that are fetched for a
   * command would otherwise evict those that it has found in memory, and each restart would then end at another row.
   */
  pinningReads<Result>(held: Pins[], run: () => Result): Result;
  /** Reads from the engine wait for the disk at present, so a blocking read would take about a millisecond. */
  readonly hasSlowReads: boolean;
  /** Calls `run`, whose lookups count neither as cache hits nor toward `accessCountOf`. */
  withoutCountingAccesses(run: () => void): void;
  /** Returns a system row. System rows are always in memory, and their names are short latin1 strings. */
  system(name: string): Uint8Array | undefined;
  /** Returns the names of the system rows that start with `prefix`, sorted. */
  systemNames(prefix: string): string[];
  /** Writes a system row. Pass `isBulk` for a large one: it then counts toward the size of the memtable. */
  putSystem(name: string, bytes: Uint8Array, isBulk?: boolean): void;
  deleteSystem(name: string): void;
  /**
   * Records that all log entries up to `index` are applied, and possibly the first commands of the next entry.
   *
   * This call also tells the store that no command is half done, so that a flush may freeze the keyspace. An event that
   * writes rows must therefore call this after its last write. A flush asserts that this has happened.
   */
  setAppliedIndex(index: Index): void;
  /** The index last passed to `setAppliedIndex`. At first it is the index in the engine or in the snapshot, or 0. */
  readonly appliedIndex: Index;
  setOwner(owner: KeyspaceOwner): void;
  /** Set while slots move to another shard, and in the mirror of a standby, so that changed keys are copied again. */
  observer?: RowObserver | undefined;
  /** Set while the keyspace has search indexes. */
  keyObserver?: KeyObserver | undefined;
  missObserver?: MissObserver | undefined;
}

/** A point-in-time view of a keyspace, as chunks to send to another replica. */
export interface SnapshotReader {
  /** The applied index of the view. */
  readonly applied: Index;
  /** True if rows of the keyspace or of this view have turned out to be corrupt. No further chunk follows. */
  readonly isLost: boolean;
  /**
   * Produces the next chunk of up to SNAPSHOT_CHUNK_BYTES_MAX, or undefined after the final chunk. Only one call may be
   * in flight. If a row is corrupt, `done` is not called, and the owner of a keyspace that has keys gets
   * `onCorruption`.
   */
  next(done: (chunk: Uint8Array | undefined) => void): void;
  /**
   * Continues at chunk number `chunk`, counted from 0. This must be the next chunk or an earlier one, which is
   * reproduced byte for byte.
   */
  seek(chunk: number): void;
  /** The uncompressed bytes of the rows in the first `chunk` chunks, which must have been produced. */
  bytesBefore(chunk: number): number;
  /** Estimates the uncompressed bytes of all rows. The estimate improves as more chunks are produced. */
  estimateBytes(done: (bytes: number) => void): void;
  close(): void;
}

/** A snapshot that is being received. It fills a new keyspace, while the replica's old keyspace keeps serving. */
export interface IncomingSnapshot {
  readonly keyspace: Keyspace;
  /** The number of accepted chunks. A sender resumes from here. A restart loses those that were not durable yet. */
  readonly chunks: number;
  /**
   * Adds the next chunk. At most SNAPSHOT_WINDOW_CHUNKS may be in flight. `done(false)` means that it was corrupt or
   * out of order; the caller must then call `drop`. The final chunk is accepted only when all rows are durable.
   */
  add(chunk: Uint8Array, done: (valid: boolean) => void): void;
  /**
   * Replaces the old keyspace with the new one in one durable write batch. Call this only after the final chunk. The
   * old keyspace works until `done`, which is called in the same event as the switch.
   */
  commit(done: () => void): void;
  /** Keeps the chunks for `snapshotKeptMs`, even across a restart, so that `Store.receiveSnapshot` can resume. */
  keep(): void;
  drop(): void;
}

/** The keyspaces of all replicas on a node. */
export interface Store {
  readonly sizes: SlotSizeEstimator;
  readonly indexes: IndexStore;
  /** The keyspace of each replica. Those of incoming snapshots are not included. */
  readonly keyspaces: readonly Keyspace[];
  /** Creates a keyspace with the given system rows. The keyspace is durable when `done` is called. */
  createKeyspace(
    group: GroupId,
    replica: ReplicaId,
    systemRows: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Keyspace) => void,
  ): void;
  /**
   * Drops the keyspace at once, so its owner gets no further callbacks, and garbage-collects its rows in the
   * background. The drop is durable when `done` is called. After a crash before that, the keyspace is as it was last
   * flushed.
   */
  dropKeyspace(keyspace: Keyspace, done: () => void): void;
  /**
   * Flushes, and then opens a snapshot to send to another replica. `done` is not called if the keyspace is dropped
   * first.
   */
  openSnapshot(keyspace: Keyspace, done: (reader: SnapshotReader) => void): void;
  /**
   * Flushes, and then keeps the flushed state of the keyspace readable while writes continue. This is the replica's
   * part of a cluster snapshot, which is a view of all shards at one point in time. The state is that of the next call
   * of `KeyspaceOwner.onFreeze`. `done` is not called if the keyspace is dropped first.
   */
  pinRows(keyspace: Keyspace, done: (rows: PinnedRows) => void): void;
  /**
   * Starts to receive a snapshot that will replace `old`. `snapshotId` must identify the snapshot uniquely. If chunks
   * of the same snapshot were kept, the transfer resumes after them. Kept chunks of another snapshot are dropped.
   */
  receiveSnapshot(old: Keyspace, snapshotId: string, done: (incoming: IncomingSnapshot) => void): void;
  /** Returns the number of chunks that were kept of this snapshot, or undefined if none were kept. */
  keptChunks(old: Keyspace, snapshotId: string): number | undefined;
  /** Returns the interrupted transfer that is kept for the keyspace, of whichever snapshot. */
  keptSnapshot(old: Keyspace): { readonly snapshotId: string; readonly chunks: number } | undefined;
  /**
   * Finds keys that expire, or have a field that expires, at or before `untilMs`, earliest first. `from` is the time at
   * which to start, or an earlier result after which to continue. The result has fewer than `keysMax` only if there are
   * no more.
   *
   * Key expiries are as of the last flush, while field expiries include unflushed changes. Either can be outdated, so
   * the caller must check the rows. `done` is not called if the keyspace is dropped or becomes corrupt.
   */
  findExpired(
    keyspace: Keyspace,
    what: ExpiryKind,
    from: number | Expiry,
    untilMs: number,
    keysMax: number,
    done: (expiries: readonly Expiry[]) => void,
  ): void;
  /**
   * Reads the first keys of a range in one database. The slots in `range` have no database number. The result shows the
   * state at the time of the call. If the node is busy with other scans, this one waits, and shows the
   * state at the time at which it starts.
   *
   * `done` gets undefined if the keyspace was dropped before the scan started, and is not called if the keyspace
   * becomes corrupt. The result is decoded in one event.
   */
  scanKeys(database: Database, range: KeyRange, done: (keys: ScannedKeys | undefined) => void): void;
  /**
   * Keeps the keys that these slots have now, at the cost of one pass over the memtable. Returns undefined if the open
   * views take too much memory. The caller closes the view, and so does the store if it is not read for a while.
   */
  openKeyView(keyspace: Keyspace, database: Database, slots: SlotRange): KeyView | undefined;
  /** True while the memtable is full. Replicas must not propose new entries then. */
  readonly full: boolean;
  /** A leader proposes only while its unapplied entries are smaller than this (see `write-throttle.ts`). */
  readonly writeAllowanceBytes: number;
  /** True while a write batch is queued or in flight. A flush that is requested now begins only after those. */
  readonly isWriting: boolean;
  /** The same as in `stats`, but cheap enough to read for every write. */
  readonly memtableBytes: number;
  /** The average expiry of a sample of the rows in memory, or undefined if none of them has a TTL. */
  readonly averageExpiryMs: number | undefined;
  /** Queues a flush. `done` is called when everything that was applied before this call is durable. */
  flush(done: () => void): void;
  /**
   * Call this before each tick while clients wait for notifications of expired keys. Active expiry finds only flushed
   * keys, so the store then flushes expired keys sooner: after FLUSH_EXPIRY_EVENTS_AGE_MS instead of
   * FLUSH_EXPIRED_AGE_MS.
   */
  flushExpiredSoon(): void;
  /** Like `flush`, but also waits until the data is in SSTables (see `KeyspaceOwner.onFlushedToTables`). */
  flushToTables(done: () => void): void;
  /**
   * Call this in every event-loop iteration. It evicts, fetches and flushes a bounded number of rows, and requests
   * another iteration if work remains.
   */
  runIteration(): void;
  /** Reports time spent applying entries. Recovery would spend that time again, so enough of it triggers a flush. */
  addApplyTime(ms: number): void;
  /** Must be called every TICK_MS. It drives background work, and starts a flush when the changes are old enough. */
  tick(isDiskNearlyFull?: boolean): void;
  /** The present size of the row cache. */
  readonly cacheBytes: number;
  /** Changes the limit of the row cache. Rows beyond it are evicted over the following event-loop iterations. */
  limitCache(bytes: number): void;
  readonly keyIndexBytes: number;
  /** Limits the key index's entries. Above `bytes` it omits further keys, and above the other size those that it has. */
  limitKeyIndex(bytes: number, shrinkAboveBytes: number): void;
  readonly stats: StoreStats;
  /** Flushes, then closes the engine. Operations that are queued after that flush never complete. */
  close(done: () => void): void;
}

/** Stores search indexes. A keyspace's roots are dropped with it. */
export interface IndexStore {
  rootsOf(keyspace: Keyspace): readonly IndexRoot[];
  createRoot(keyspace: Keyspace): IndexRoot;
  dropRoot(keyspace: Keyspace, root: IndexRoot): void;
  /** `done` may be called at once. */
  createSegment(done: (file: SegmentFile) => void): void;
}

/** A change to the earliest field expiry of a hash. The value 0 means that no field has a TTL. */
export interface FieldExpiry {
  readonly slot: Slot;
  /** The expiry that the previous flush wrote. */
  readonly flushedExpiryMs: number;
  /** The current expiry. */
  expiresAtMs: number;
}

export interface KeyspaceSlots extends SlotRange {
  readonly keyspace: Keyspace;
}

export interface SlotSizeEstimator {
  /** Estimates the bytes in each range as `Engine.rangeSizes` does. A dropped keyspace has none. */
  measure(ranges: readonly KeyspaceSlots[], done: (bytes: number[]) => void): void;
}
