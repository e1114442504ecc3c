const MIB = 1 << 20;

/** When tables are compacted. A compaction takes all new tables, and writes them and all of the first level again before it removes any. */
export interface CompactionPolicy {
  /** So many new ones begin a compaction; so do fewer that are as large as the first level. */
  readonly tables: number;
  /**
   * Writes wait at so many, which bounds the room that old versions of rows take. Well below 40, at which a compaction that has met damage ends all writes, and at which a
   * block of each, with values of the largest size, would take most of the engine's memory.
   */
  readonly tablesMax: number;
  readonly firstLevelBytes: number;
}

/** Few and large compactions write least. A read of a row that is not in memory asks the filter of each new table. */
export const LAZY: CompactionPolicy = { tables: 20, tablesMax: 32, firstLevelBytes: 256 * MIB };
/** Small compactions need little room, and soon give back what old versions of rows take. */
export const EAGER: CompactionPolicy = { tables: 2, tablesMax: 3, firstLevelBytes: 10 * MIB };

/** More than the largest compaction of LAZY writes: 32 of the largest flushes, and the first level. */
const ROOMY_BYTES = 4096 * MIB;

/** By what is free on the disk. */
export const compactionPolicyFor = (freeBytes: number): CompactionPolicy => (freeBytes >= ROOMY_BYTES ? LAZY : EAGER);
