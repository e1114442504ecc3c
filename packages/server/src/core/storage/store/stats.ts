import type { DurationHistogram } from "../../base/index.ts";

export interface StoreStats {
  /** The size of the changed rows that are not durable in the engine yet, including those of a flush in flight. */
  readonly memtableBytes: number;
  readonly cacheBytes: number;
  /** The highest value of `cacheBytes` so far. */
  readonly cacheBytesPeak: number;
  /** The size of the blocks of memory that fetches have pinned. A block counts once for each pin. */
  readonly pinnedBytes: number;
  /** The size of the key index. */
  readonly keyIndexBytes: number;
  /** The part of `keyIndexBytes` in the Bloom filters of omitted keys. */
  readonly keyFilterBytes: number;
  /** The number of calls of `get` and `metadata` that found their row in memory. */
  readonly cacheHits: number;
  /** The number of rows that were read from the engine. */
  readonly cacheMisses: number;
  /** The part of `cacheBytes` in blocks of indexes, and the number of such blocks that were read from the engine. */
  readonly indexCacheBytes: number;
  readonly indexBlockReads: number;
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
