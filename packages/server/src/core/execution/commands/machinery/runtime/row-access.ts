import { type DatabaseSet, type GroupId, type Paging, type Slot } from "../../../../base/index.ts";
import type { PageEdit, PageStore, UnlinkedPage } from "../../../../storage/btree/index.ts";
import type { Row, RowKind, RowMetadata, ScannedKey, StagedPages } from "../../../../storage/store/index.ts";
import type { Presence } from "../events/types.ts";
import { type KeyPage } from "./key-page.ts";

/**
 * How a handler reads and writes keys. Each key is stored as one row, which has the key's type, version and expiry
 * time, and a payload with the value. A large value also has pages (`CollectionPages`).
 *
 * If a row is not in memory, the lookup queues it for fetching and returns undefined, and the handler must abort
 * (`orAbort`). The same applies if the command may not continue, for example because it has exceeded a limit. A handler
 * must therefore finish all its lookups before its first write. After a cache miss, no write reaches the store and any
 * reply is discarded, whatever the handler does.
 *
 * A lookup waits for the disk instead only if cache misses have restarted the command repeatedly (`RestartTracker`).
 */
export interface RowAccess {
  // --- Lookups

  /** The number of cache misses in this run, including those of the enclosing transaction or script. */
  readonly missCount: number;
  /**
   * Returns the key's row, or null if the key does not exist or has expired. With `isForUpdate`, the caller promises
   * not to use the payload in a reply or in another row. A transaction or script can then go on changing that payload
   * in place (`mutablePayloads`).
   */
  get(slot: Slot, key: Uint8Array, isForUpdate?: boolean): Row | null | undefined;
  /** Works like `get`, but returns the row without its value. The metadata can be in memory when the value is not. */
  metadata(slot: Slot, key: Uint8Array): RowMetadata | null | undefined;
  /**
   * Returns whether the key exists. This is the cheapest lookup, because the in-memory index of all keys usually has
   * the answer. Use it in commands that only replace or delete a key.
   */
  exists(slot: Slot, key: Uint8Array): boolean | undefined;

  // --- Writes, which only write commands may use

  /**
   * Writes the row of a key that the handler has looked up. If the key held another value with pages, this frees those
   * pages.
   */
  put(slot: Slot, key: Uint8Array, row: Row): void;
  /** Deletes a key that the handler has looked up, and returns whether it existed. */
  delete(slot: Slot, key: Uint8Array): boolean;
  /** Applies several puts and deletes together. A value that moves from one of the keys to another keeps its pages. */
  change(changes: readonly RowChange[]): void;
  /**
   * Edits in place the row that `get` has just returned, such as the head row of a collection, or a HyperLogLog.
   * Transactions and scripts buffer their writes, and lack this method.
   */
  editRow?(slot: Slot, key: Uint8Array, edit: RowEdit): void;
  /**
   * Only in a transaction or script: the payloads that its earlier commands have created and that nothing else refers
   * to. A handler may change these in place. It must copy any other payload before changing it.
   */
  readonly mutablePayloads?: Set<Uint8Array>;

  // --- Whole databases

  /**
   * Returns the same hash slot in another database. `database` is the number that clients use in SELECT. A `Slot` holds
   * the physical database number instead, which can differ after SWAPDB.
   */
  slotIn(database: number, slot: Slot): Slot;
  /**
   * Returns all keys that this shard has in the slot's database, in the same order on every replica. Only writes may
   * call this.
   */
  keysOf(slot: Slot): readonly ScannedKey[] | undefined;
  /** Returns the number of those keys, including expired keys that have not been deleted yet. */
  keyCount(slot: Slot): number | undefined;
  /** Like `keyCount`, but ignores the buffered writes, and so need not visit them. Only an overlay has this. */
  storedKeyCount?(slot: Slot): number | undefined;
  /**
   * Returns the keys of whole hash slots from `from` on, until it has about `count` stored keys, and charges for them.
   * The page is the same on every replica. Only writes may call this.
   */
  keyPage(from: Slot, count: number): KeyPage | undefined;

  // --- Methods for special purposes

  /**
   * For WATCH: the version of the last SWAPDB of the slot's database, comparable with row versions. It is 0 below
   * format level 3.
   */
  lastSwapOf(slot: Slot): number;
  /**
   * For WATCH: a number to add to the row versions of a slot. It changes when the slot moves to another shard, because
   * versions are positions in one shard's log and cannot be compared across shards.
   */
  versionOffsetOf?(slot: Slot): number;
  /** Tells the context that the command's result depends on the row's version. */
  noteVersionRead?(row: RowMetadata): void;
  /**
   * For OBJECT FREQ: estimates how often the key was accessed recently. Returns undefined in a write, whose reply must
   * be the same on every replica.
   */
  accessCountOf(key: Uint8Array): number | undefined;
  /** For OBJECT IDLETIME. Only a read that a shard serves outside the log gets a result, because replicas differ in it. */
  idleSecondsOf?(key: Uint8Array): number | undefined;
  /** Says whether the following lookups reset the idle times of their keys. At the start of a command they do. */
  setTouchesKeys?(touches: boolean): void;
  /**
   * For the cost model of format level 1: returns the length of a key's payload, or 0 if the key does not exist. This
   * does not count as an access to the key.
   */
  lengthOf(slot: Slot, key: Uint8Array): number | undefined;
  /**
   * Returns the key's state, or undefined if it is not in memory. Unlike the lookups, it tells an expired key from an
   * absent one, and it charges nothing and fetches nothing.
   */
  presenceOf?(slot: Slot, key: Uint8Array): Presence | undefined;
}

export interface RowChange {
  readonly slot: Slot;
  readonly key: Uint8Array;
  /** Null if the key is deleted. */
  readonly row: Row | null;
  /** True if a transaction or script has written a value to the key, even if it deleted the key afterwards. */
  readonly hasExisted?: boolean;
}

/** An in-place change to a row's payload. */
export interface RowEdit {
  /** The length of the payload before and after the change. */
  readonly lengthBefore: number;
  readonly lengthAfter: number;
  /** The number of written bytes that the command is charged for. */
  readonly chargedBytes: number;
  /** Applies the change to a buffer that starts with the payload and is large enough for the result. */
  applyInPlace(buffer: Uint8Array): void;
}

/**
 * How a handler reads and writes the pages of large collections and large strings (`storage/btree/`). Each page is
 * stored as a row of its own, which is identified by the key's slot, a value id and a page number. The key's own row,
 * the head row, holds the value id.
 */
export interface CollectionPages {
  /** See `PageStore.keepsPages`. */
  readonly keepsPages?: boolean;
  /** See `PageStore.meter`. */
  readonly meter?: PageStore["meter"];
  /** The sizes above which values are split into pages at the command's format level. */
  readonly paging: Paging;
  /** The same as `WorkLimits.charge`. */
  charge(bytes: number): boolean;
  /** Returns undefined if the page is not in memory. The handler must then abort. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagePrefetcher.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /** Returns whether the page exists, or undefined if it must be fetched first. The command is not charged for this. */
  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined;
  /** See `PageStore.isPageFree`. */
  isPageFree(slot: Slot, valueId: number, page: number): boolean | undefined;
  /**
   * Reports that another collection has overwritten this one's pages (`btree/value-id.ts`). The handler must abort,
   * and the client gets an error.
   */
  failOnLostPage(valueId: number): void;
  /**
   * Writes a page, or deletes it if `bytes` is null. As with `RowAccess.put`, all lookups must have succeeded first.
   */
  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void;
  /** See `page-writes.ts`. Only a shard's store can stage pages. */
  stagePages?(slot: Slot, valueId: number): StagedPages<number> | undefined;
  /** Works like `putPage`, for a small change to a page. */
  editPage(slot: Slot, valueId: number, edit: PageEdit): void;
  /** An overlay must be told when the next command of its transaction or script starts. */
  beginCommand?(): void;
  /** See `PageStore.onElementView`. */
  onElementView?(): void;
  /** Unlinks pages from their collection. The garbage collector deletes them and their subtrees in the background. */
  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void;
  /** Returns a value id that has never been used. */
  allocateValueId(): number;
  /** Returns a random number in [0, 1). In a write, every replica gets the same number. */
  random(): number;
  /** Returns the secret seeds with which the fields and members of the slot's collections are hashed. */
  seedsOf(slot: Slot): readonly [number, number];
}

/** The databases in which nothing expires, by the numbers that clients use. */
export interface ExpirySuspension {
  readonly suspended: DatabaseSet;
  /** Replaces the set in all shards, for the requests after this one. */
  setSuspended(databases: DatabaseSet): void;
}

/** Whether a shard refuses all writes of clients. A shard has none until `read-only` is first used. */
export interface WriteFence {
  /** A version of the cluster map. The higher one wins, so a delayed request cannot undo a later one. */
  readonly version: number;
  readonly isFenced: boolean;
  /** The cluster is a standby, whose follower may have begun a load after `version`. */
  readonly isStandby?: boolean;
}

export interface Fencing {
  readonly fence: WriteFence | undefined;
  /** Replaces the fence for the requests after this one, in all shards that own slots. Returns those shards. */
  setFence(fence: WriteFence): readonly GroupId[];
}

/** FLUSHALL, FLUSHDB and SWAPDB. Databases are identified by the numbers that clients use. */
export interface DatabaseChanges {
  /** Deletes all keys of one database, or of all if `database` is undefined. */
  clear(database: number | undefined): void;
  /** Drops the definitions of all indexes. Call this only after `clear`. */
  dropIndexes(): void;
  swap(one: number, other: number): void;
}

/**
 * Tells when a shard's keys last changed. Times are versions, which number the commands in the
 * shard's log.
 */
export interface KeyHistory {
  /** The version of the first command that has not been applied. */
  readonly nextVersion: number;
  /** Returns a version after which no command has written or deleted the key. The caller must have looked the key up. */
  lastChangeOf(slot: Slot, key: Uint8Array): number;
  /**
   * Returns a version since which a key that does not exist now is known not to have existed. Later calls on this replica
   * return the same version until the key is created, or its record is evicted.
   */
  absentSince(slot: Slot, key: Uint8Array): number;
  /** Returns how often the slot has moved to another shard. Its versions are comparable only while this stays the same. */
  movesOf(slot: Slot): number;
  /** Excludes the lookups that the command has made so far from `keyspace_hits` and `keyspace_misses`. */
  forgetLookups(): void;
}

/** The end of a list or sorted set from which an element was popped. */
export interface PoppedEnd {
  readonly kind: RowKind;
  /** True for the right end of a list, and for the highest score. */
  readonly isLast: boolean;
}

export interface PopObserver {
  /** The bytes are valid only during the call. The command may still abort, and then pops the element again. */
  onPop(slot: Slot, key: Uint8Array, end: PoppedEnd, element: Uint8Array, countLeft: number): void;
}
