import type { SipHashSeeds } from "./rows/siphash.ts";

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
  /** Enables `Store.writeAllowanceBytes`. `flushBytes` must then be at most half of `memtableBytesMax`. */
  readonly throttlesWrites?: boolean;
  /** These three default to FETCHED_BYTES_MAX, ENGINE_READ_BYTES and SMALL_VALUE_BYTES_MAX. */
  readonly fetchedBytesMax?: number;
  readonly engineReadBytes?: number;
  readonly smallValueBytesMax?: number;
  /** Defaults to KEY_INDEX_BYTES_MAX. With 0, the key index has entries only for keys whose rows are in memory. */
  readonly keyIndexBytesMax?: number;
  /** See `Store.limitKeyIndex`. By default, the key index never has to shrink. */
  readonly keyIndexShrinkAboveBytes?: number;
  /** Defaults to KEY_FILTER_BYTES_MAX. */
  readonly keyFilterBytesMax?: number;
  /**
   * How long the store waits after opening before it loads the key index. Without the delay, the loading would compete
   * for the engine with the replay of the write-ahead log. Defaults to 0.
   */
  readonly keyIndexLoadAfterMs?: number;
  /** These three default to KEY_INDEX_START_BYTES_MAX, KEY_INDEX_RANGE_SLOTS and KEY_INDEX_LOOKUPS_MIN. */
  readonly keyIndexStartBytesMax?: number;
  readonly keyIndexRangeSlots?: number;
  readonly keyIndexLookupsMin?: number;
  /** The seeds of the key index's fingerprints. They are random, except in the simulator. */
  readonly fingerprintSeeds?: SipHashSeeds;
  /** The size, in 32-bit words, of the blocks of memory that hold rows. Tests use small blocks. */
  readonly blockWords?: number;
  /** For tests: overwrites a block as soon as it may be reused, so that a remaining view of it shows wrong bytes. */
  readonly overwritesFreedBlocks?: boolean;
  /** Defaults to SNAPSHOT_CHUNK_BYTES. */
  readonly snapshotChunkBytes?: number;
}
