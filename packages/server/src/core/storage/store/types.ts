import type {
  DurationHistogram,
  GroupId,
  Index,
  PrefixId,
  ReplicaId,
  SherdError,
  Slot,
  SlotRange,
} from "../../base/index.ts";
import type { PinnedRows } from "./pinned-rows.ts";
import type { Row, RowKind, RowMetadata } from "./row.ts";

export { NEVER_MS, NO_ROW, type Row, RowKind, type RowMetadata } from "./row.ts";

export interface RowKey {
  readonly slot: Slot;
  /** The key's bytes as a latin1 string. */
  readonly key: string;
}

/** A row to fetch from the engine. */
export interface RowToFetch extends RowKey {
  /** True if the caller needs only the row's metadata. */
  readonly metadataOnly?: boolean;
  /** True if the row is a B+tree page. `key` is then the page's name. */
  readonly isPage?: boolean;
}

/**
 * The priority of a fetch.
 * - `now`: a command is waiting. When memory is short, only these fetches proceed.
 * - `ahead`: a prefetch for an entry that will be applied later.
 * - `background`: runs when the engine is idle, or as part of a read for other fetches.
 */
export type FetchPriority = "now" | "ahead" | "background";

/** Selects an expiry index: that of keys, or that of hash fields. The latter has the earliest expiry of each hash. */
export type ExpiryKind = "keys" | "fields";

/** A key, and the log time at which the key or one of its fields expires. */
export interface Expiry extends RowKey {
  readonly expiresAtMs: number;
}

/** The position of a key scan: after `key`, or at the start of `slot` if `key` is undefined. */
export interface KeyCursor {
  readonly slot: Slot;
  readonly key: string | undefined;
}

export interface KeyRange {
  readonly after: KeyCursor;
  /** The last slot of the range, inclusive. */
  readonly toSlot: Slot;
  /** The number of keys to aim for. A page has at most twice as many. */
  readonly keysMax: number;
  /** Set this to false if the expiries are not needed. The store then reads keys without their values. */
  readonly withExpiries: boolean;
  /** Reads the names of B+tree pages instead of keys. */
  readonly ofPages?: boolean;
  /** Ends the page after values of this size. The engine passes over the values even if only the keys are wanted. */
  readonly valueBytesMax?: number;
  /** Is told the work on unflushed keys, which can take a second if they are long. */
  readonly meter?: { add(bytes: number): void };
}

export interface ScannedKey extends RowKey {
  /** 0 if the key has no TTL, or if expiries were not requested. */
  readonly expiresAtMs: number;
}

/** A consistent view of some keys of a range, ordered by slot and then by key. */
export interface ScannedKeys {
  readonly keys: readonly ScannedKey[];
  /** True if the range has no further keys. */
  readonly complete: boolean;
  /** The position up to which the page covers the range. It is the end of the range if `complete` is true. */
  readonly upTo: KeyCursor;
}

/** Keeps fetched rows in memory. Call `release` once the entry or read that needs the rows has run. */
export interface Pins {
  release(): void;
}

/** Limits a fetch of rows whose sizes are unknown. The fetch subtracts the bytes that it reads. */
export interface FetchBudget {
  bytesLeft: number;
}

/** Decides whether a look-up may block until its row has been read from the engine. */
export interface BlockingReadPolicy {
  /** Called before each blocking read, and every few milliseconds during it. It must not use the store. */
  mayWait(): boolean;
}

/** The store's callbacks for one keyspace. The replica implements them. */
export interface KeyspaceOwner {
  /**
   * Called just before a flush captures the keyspace. The owner must put the system rows (applied position, sessions,
   * key counts) that match the current state, and must not change other rows. The call comes from `Store.runIteration`,
   * between commands, so a flush never contains half a command.
   */
  onFreeze(): void;
  /** Called when all changes up to `applied` are durable in the engine, possibly only in the engine's own WAL. */
  onDurable(applied: Index): void;
  /** Called when all changes up to `applied` are in SSTables. Only then may the node's WAL drop those entries. */
  onFlushedToTables(applied: Index): void;
  /**
   * True if the keyspace has keys or B+tree pages. Otherwise all of its content is in memory, and corruption in the
   * engine loses nothing.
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

/** Learns of every change to the keys and pages of a keyspace. */
export interface RowObserver {
  /** `name` is valid only during the call. */
  changed(slot: Slot, name: Uint8Array, isPage: boolean): void;
  cleared(): void;
}

/** One of the numbered databases of a keyspace. */
export interface Database {
  readonly number: number;
  /** The id under which the engine stores the database's rows. */
  readonly prefix: PrefixId;
}

/**
 * The rows of one replica. All reads and writes are synchronous and work on memory. A read returns undefined if its row
 * is not in memory; the caller must then `fetch` the row and try again.
 *
 * The upper bits of a `Slot` select the database (`base/slots.ts`). The owner maps the database numbers that clients
 * see to the numbers used here.
 */
export interface Keyspace {
  /** The id under which the engine stores database 0 and the system rows. `clear` can change it. */
  readonly prefix: PrefixId;
  /**
   * The reason why the rows were discarded, if they were. Such a keyspace has no rows, accepts no writes and completes
   * no fetch. Its system rows and applied index still work, so that the replica can vote without serving. The state
   * becomes durable with the next flush.
   */
  readonly corruption: SherdError | undefined;
  /** Discards all rows because the owner has found corruption. Call this between commands. */
  discardRows(error: SherdError): void;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /**
   * Returns the key's row, null if the key does not exist, or undefined if the row must be fetched first.
   *
   * Pass `isShared` (the default) if a reply may reference the payload: the store then never changes those bytes.
   * Otherwise the payload is valid only until the row changes or the current event ends.
   */
  get(slot: Slot, key: Uint8Array, isShared?: boolean): Row | null | undefined;
  /**
   * Returns the key's expiry, 0 if the key has no TTL, NO_ROW if the key does not exist, or undefined if the head must
   * be fetched first. This is all that a command needs to overwrite or delete a key. For a key without a TTL, the key
   * index answers without reading the engine.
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
  /** Like `get`, but returns only the metadata, which stays in memory longer than a large value does. */
  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined;
  /**
   * Writes the key's row. The old row need not be in memory, but its expiry must be known: `expiryOf` must not return
   * undefined. The same applies to `delete`.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  delete(slot: Slot, key: Uint8Array): void;
  /**
   * Returns a B+tree page of a collection, null if there is no such page, or undefined if the page must be fetched
   * first. Pages are rows with names of their own, which key scans never see. `isShared` is as in `get`.
   */
  page(slot: Slot, name: Uint8Array, isShared: boolean): Uint8Array | null | undefined;
  /**
   * Resizes a payload that is in memory to `length` bytes, and returns its bytes followed by any spare capacity. The
   * caller must finish editing them within the current event.
   *
   * Without `version`, `name` names a B+tree page. With `version`, `name` is the key of a collection, whose row gets
   * that version. `address` is the `lastAddress` of the row from the current event, or 0 if unknown.
   *
   * Returns undefined if the payload is so large that it has its own buffer, which may be shared. The caller must then
   * put a new row or page.
   */
  editInPlace(slot: Slot, name: Uint8Array, length: number, version?: number, address?: number): Uint8Array | undefined;
  /** The memory address of the row that `get` or `page` returned last. It saves `editInPlace` a lookup. */
  readonly lastAddress: number;
  /** Writes a B+tree page, or deletes it if `page` is null. The old page need not be in memory. */
  putPage(slot: Slot, name: Uint8Array, page: Uint8Array | null): void;
  /**
   * Records that the earliest field expiry of a hash changed from `beforeMs` to `afterMs`, where 0 means none. The
   * change is flushed with the rows of the same command, and `Store.findExpired` sees it at once.
   */
  setFieldExpiry(slot: Slot, key: Uint8Array, beforeMs: number, afterMs: number): void;
  /**
   * Removes all keys, or those of one database, in constant time. System rows stay. Afterwards every key is known to be
   * absent without a fetch.
   *
   * The next flush switches the engine to the new, empty generation atomically, so a restart finds either the old or
   * the new generation. The old rows are then garbage-collected in the background.
   */
  clear(database?: number): void;
  /** Returns a database for `Store.keys`, or undefined if the database was never written. */
  database(number: number): Database | undefined;
  /**
   * Loads rows into memory and pins them. `done` is always called in a later event, even if all rows were in memory,
   * and is never called for a corrupt keyspace. The fetches of one event-loop iteration share engine reads.
   *
   * `urgency` defaults to `now`. A fetch with `ahead` can wait for as long as memory is short, so fetch a row again
   * with `now` once it is needed.
   *
   * The pins do not cover a row that is overwritten meanwhile, nor a key's absence while the key index is full. The
   * caller must check its rows after `done`, and fetch again if one is missing. Once `budget` is used up, the fetch
   * starts no further engine read.
   */
  fetch(needs: readonly RowToFetch[], done: (pins: Pins) => void, urgency?: FetchPriority, budget?: FetchBudget): void;
  /**
   * Until this is called with undefined, which must happen in the same event, `get`, `head`, `expiryOf` and `page` read
   * a missing row from the engine while `wait` allows it. Such rows are not pinned. A keyspace whose rows come from
   * other nodes lacks this method.
   */
  allowBlockingReads?(wait: BlockingReadPolicy | undefined): void;
  /** Returns a system row. System rows are always in memory, and their names are short latin1 strings. */
  system(name: string): Uint8Array | undefined;
  /** Returns the names of the system rows that start with `prefix`, sorted. */
  systemNames(prefix: string): string[];
  /** With `isBulk`, the row counts toward the size of the memtable, which keeps the next flush bounded. */
  putSystem(name: string, bytes: Uint8Array, isBulk?: boolean): void;
  deleteSystem(name: string): void;
  /**
   * Marks a boundary between commands, at which a flush may capture the keyspace. All entries up to `index` are
   * applied, and possibly some commands of the next entry. Every write of a row must be followed by this call within
   * the same event; a flush asserts that it was.
   */
  setAppliedIndex(index: Index): void;
  /** The index last passed to `applied`. It starts as the index in the engine or in the snapshot, or as 0. */
  readonly appliedIndex: Index;
  setOwner(owner: KeyspaceOwner): void;
  /** Set while slots are being exported. */
  observer?: RowObserver | undefined;
}

/** A point-in-time view of a keyspace, as chunks to send to another replica. */
export interface SnapshotReader {
  /** The applied index of the view. */
  readonly applied: Index;
  /** True if the keyspace turned out to be corrupt after the reader was opened. No further chunk follows. */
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
  close(): void;
}

/** Receives a snapshot into a new keyspace while the old keyspace keeps serving. */
export interface IncomingSnapshot {
  readonly keyspace: Keyspace;
  /** The number of durable chunks. A sender resumes from here. */
  readonly chunks: number;
  /**
   * Adds the next chunk. At most SNAPSHOT_WINDOW_CHUNKS may be in flight. `done(true)` means that the chunk is durable,
   * or was a duplicate. `done(false)` means that it was corrupt or out of order; the caller must then drop the stage.
   */
  add(chunk: Uint8Array, done: (valid: boolean) => void): void;
  /**
   * Replaces the old keyspace with the new one in one durable write batch. Call this only after the final chunk. The
   * old keyspace works until `done`, which is called in the same event as the switch.
   */
  commit(done: () => void): void;
  /**
   * Keeps the durable chunks of an interrupted transfer for SNAPSHOT_KEPT_MS, even across a restart. `Store.stage`
   * resumes the transfer if it gets the same snapshot.
   */
  keep(): void;
  drop(): void;
}

/** The keyspaces of all replicas on a node. */
export interface Store {
  readonly sizes: SlotSizeEstimator;
  /** All keyspaces that are neither staged nor dropped. */
  readonly keyspaces: readonly Keyspace[];
  /** Creates a keyspace with the given system rows. The keyspace is durable when `done` is called. */
  createKeyspace(
    group: GroupId,
    replica: ReplicaId,
    system: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Keyspace) => void,
  ): void;
  /**
   * Drops the keyspace at once, so its owner gets no further callbacks, and garbage-collects its rows in the
   * background. The drop is durable when `done` is called. After a crash before that, the keyspace is as it was last
   * flushed.
   */
  dropKeyspace(keyspace: Keyspace, done: () => void): void;
  /** Flushes, then opens an engine snapshot of the keyspace. `done` is not called if the keyspace is dropped first. */
  openSnapshot(keyspace: Keyspace, done: (reader: SnapshotReader) => void): void;
  /**
   * Pins the rows as the next flush captures them, which `KeyspaceOwner.onFreeze` announces. `done` is called when that
   * flush has ended, unless the keyspace is dropped first.
   */
  pinRows(keyspace: Keyspace, done: (rows: PinnedRows) => void): void;
  /**
   * Starts to receive a snapshot that will replace `old`. `snapshot` must identify the snapshot uniquely. Kept chunks
   * of the same snapshot are reused, and those of another snapshot are dropped.
   */
  receiveSnapshot(old: Keyspace, snapshot: string, done: (stage: IncomingSnapshot) => void): void;
  /** Returns the number of durable chunks that were kept of this snapshot, or undefined if none were kept. */
  keptChunks(old: Keyspace, snapshot: string): number | undefined;
  /**
   * Finds keys that expire, or have a field that expires, at or before `untilMs`, earliest first. The search starts at
   * a time, or after an earlier result. It returns fewer than `keysMax` only if there are no more.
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
   * Reads a page of keys from one database. The slots in `range` are plain hash slots. The page shows the state at the
   * time of the call, or at the time its read starts if KEY_SCANS_IN_FLIGHT_MAX other reads are in flight.
   *
   * `done` gets undefined if the keyspace was dropped before the read started, and is not called if the keyspace
   * becomes corrupt. A page is decoded in one event, which takes about 2 ms for 500 keys.
   */
  scanKeys(database: Database, range: KeyRange, done: (page: ScannedKeys | undefined) => void): void;
  /** True while the memtable is full. Replicas must not propose new entries then. */
  readonly full: boolean;
  /** The same as in `stats`, but cheap enough to read for every write. */
  readonly memtableBytes: number;
  /** The average expiry of a sample of the rows in memory, or undefined if none of them has a TTL. */
  readonly averageExpiryMs: number | undefined;
  /** Queues a flush. `done` is called when everything that was applied before this call is durable. */
  flush(done: () => void): void;
  /** Makes the next tick use FLUSH_EXPIRY_EVENTS_AGE_MS instead of FLUSH_EXPIRED_AGE_MS. */
  flushExpiredSoon(): void;
  /** Like `flush`, but also waits until the data is in SSTables (see `KeyspaceOwner.onFlushedToTables`). */
  flushToTables(done: () => void): void;
  /** Does a bounded amount of eviction, fetching and batch writing, and requests another iteration if work remains. */
  runIteration(): void;
  /** Reports time spent applying entries. Recovery would spend that time again, so enough of it triggers a flush. */
  addApplyTime(ms: number): void;
  /** Must be called every TICK_MS. It drives background work, and starts a flush when the changes are old enough. */
  tick(): void;
  /** The present size of the row cache. */
  readonly cacheBytes: number;
  /** Changes the limit of the row cache. Rows beyond it are evicted over the following event-loop iterations. */
  limitCache(bytes: number): void;
  readonly stats: StoreStats;
  /** Flushes, then closes the engine. Operations that are queued after that flush never complete. */
  close(done: () => void): void;
}

export interface StoreOptions {
  /** The size of the row cache, including its overhead. Pinned rows can exceed it. See `Store.limitCache`. */
  readonly cacheBytesMax: number;
  /**
   * These three default to MEMTABLE_BYTES_MAX, FLUSH_BYTES and FLUSH_AGE_MS. The simulator sets them and the following
   * limits so low that short runs reach them.
   */
  readonly memtableBytesMax?: number;
  readonly flushBytes?: number;
  readonly flushAgeMs?: number;
  /** These three default to FETCHED_BYTES_MAX, ENGINE_READ_BYTES and SMALL_VALUE_BYTES_MAX. */
  readonly fetchedBytesMax?: number;
  readonly engineReadBytes?: number;
  readonly smallValueBytesMax?: number;
  /** Defaults to KEY_INDEX_BYTES_MAX. With 0, the key index holds only keys whose rows are in memory. */
  readonly keyIndexBytesMax?: number;
  /**
   * How long after opening the store starts to load the key index. The delay leaves the engine to the replay of the
   * WAL. Defaults to 0.
   */
  readonly keyIndexLoadAfterMs?: number;
  /** The size of an arena block in 32-bit words. Tests use small blocks. */
  readonly blockWords?: number;
  /** Defaults to SNAPSHOT_CHUNK_BYTES. */
  readonly snapshotChunkBytes?: number;
}

export interface StoreStats {
  /** The size of the changed rows that are not durable in the engine yet, including those of a flush in flight. */
  readonly memtableBytes: number;
  readonly cacheBytes: number;
  /** The highest value of `cacheBytes` so far. */
  readonly cacheBytesPeak: number;
  /** The size of the arena blocks that fetches have pinned. A block counts once for each pin. */
  readonly pinnedBytes: number;
  /** The size of the key index. */
  readonly keyIndexBytes: number;
  /** The number of calls of `get` and `head` that found their row in memory. */
  readonly cacheHits: number;
  /** The number of rows that were read from the engine. */
  readonly cacheMisses: number;
  readonly flushes: number;
  readonly flushedRows: number;
  /**
   * The duration of each write batch, from its first row until it was durable. This covers flushes, incoming snapshots
   * and garbage collection.
   */
  readonly engineWrites: DurationHistogram;
  /** The size of the keys and values in those batches. */
  readonly engineWrittenBytes: number;
}

/** A change to the earliest field expiry of a hash. The value 0 means that no field has a TTL. */
export interface FieldExpiry {
  readonly slot: Slot;
  /** The expiry that the previous flush wrote. */
  readonly writtenMs: number;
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
