/**
 * The sizes and thresholds for moving slots to another shard (docs/inside/resharding.md). The backlog is the number of
 * rows that have changed since they were copied.
 */
export interface MoveLimits {
  /** Slots are moved in ranges of about this size, because a failed transfer starts its range again. */
  readonly rangeBytes: number;
  /** With search indexes, the ranges begin with this many keys (see `IndexPacer`). */
  readonly firstIndexedRangeKeys: number;
  /**
   * A handover reads the garbage collection queues while the range is locked, so it waits until they have at most this
   * many items.
   */
  readonly gcItemsMax: number;
  /** A chunk ends with the row that reaches this size, or after `chunkRowsMax` rows. */
  readonly chunkBytes: number;
  readonly chunkRowsMax: number;
  /** The source fetches as many rows as would have filled the previous chunk, but at least this many. */
  readonly chunkRowsMin: number;
  /** The names that one step of a scan reads. */
  readonly scanStepRows: number;
  /** The handover begins when the changed rows fit into about one chunk. */
  readonly handoverBacklog: number;
  /** From this backlog on, every second chunk takes changed rows although the scan is not over. */
  readonly interleavingBacklog: number;
  /** Writers are paused at this backlog even before the scan is over. */
  readonly pausingBacklog: number;
  /** The range is locked for this long at first. The time doubles with every pause that gains nothing. */
  readonly pauseMsMin: number;
}

/** If the source has not been asked for a chunk for this long, it stops tracking changes, and the transfer fails. */
export const EXPORT_IDLE_MS = 60_000;

export const MOVE_LIMITS: MoveLimits = {
  // At the default rate, this size gives about one handover in 30 s.
  rangeBytes: 1024 * 1024 * 1024,
  firstIndexedRangeKeys: 128,
  gcItemsMax: 16_384,
  chunkBytes: 1024 * 1024,
  chunkRowsMax: 4_096,
  chunkRowsMin: 4,
  scanStepRows: 4_096,
  handoverBacklog: 256,
  interleavingBacklog: 65_536,
  pausingBacklog: 500_000,
  pauseMsMin: 100,
};
