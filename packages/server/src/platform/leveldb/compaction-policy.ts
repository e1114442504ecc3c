const MIB = 1 << 20;

/** When level 0 is compacted. The compaction rewrites all of its tables and all of level 1 before it removes any. */
export interface CompactionPolicy {
  /** This many tables in level 0 start a compaction. So do fewer that together have `firstLevelBytes`. */
  readonly tables: number;
  /**
   * Writes stall at this many, which bounds the space that old versions take. It is well below 40. At 40, a compaction
   * paused by corruption fails all writes, and one block of each table could take most of the engine's memory.
   */
  readonly tablesMax: number;
  readonly firstLevelBytes: number;
}

/**
 * Few, large compactions write least. A read of a row that is not in memory checks the filter of each table in level 0.
 */
export const LAZY: CompactionPolicy = { tables: 20, tablesMax: 32, firstLevelBytes: 256 * MIB };
/** Small compactions need little free space, and soon free what old versions take. */
export const EAGER: CompactionPolicy = { tables: 2, tablesMax: 3, firstLevelBytes: 10 * MIB };

/** More than the largest compaction of LAZY writes: 32 of the largest flushes, and the first level. */
const ROOMY_BYTES = 4096 * MIB;

/** Chooses by the free space on the disk. */
export const compactionPolicyFor = (freeBytes: number): CompactionPolicy => (freeBytes >= ROOMY_BYTES ? LAZY : EAGER);
