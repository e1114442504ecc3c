import { statfsSync } from "node:fs";

const MIB = 1 << 20;
const GIB = 1024 * MIB;

/** When tables are merged. A merge takes all new tables, and writes them and all of the first level again before it removes any. */
export interface Merging {
  /** So many new ones begin a merge. */
  readonly tables: number;
  /** Writes wait at so many, which bounds the room that old versions of rows take. */
  readonly tablesMax: number;
  readonly firstLevelBytes: number;
}

/** Few and large merges write least. A read of a row that is not in memory asks the filter of each new table. */
export const RARELY: Merging = { tables: 24, tablesMax: 60, firstLevelBytes: 256 * MIB };
export const SELDOM: Merging = { tables: 8, tablesMax: 20, firstLevelBytes: 256 * MIB };
/** Small merges need little room, and soon give back what old versions of rows take. */
export const SOON: Merging = { tables: 2, tablesMax: 3, firstLevelBytes: 10 * MIB };

/** With so much free there is room for the largest merge, about twice: as many of the largest flushes as may wait, and the first level. */
export function mergingWith(freeBytes: number): Merging {
  if (freeBytes >= 12 * GIB) return RARELY;
  return freeBytes >= 4 * GIB ? SELDOM : SOON;
}

/** By what is free on the disk of this directory. */
export function mergingIn(path: string): Merging {
  try {
    const { bavail, bsize } = statfsSync(path);
    return mergingWith(bavail * bsize);
  } catch (error) {
    // What is wrong with the directory the next write tells, with the file that it is about.
    if ((error as NodeJS.ErrnoException).syscall === "statfs") return SOON;
    throw error;
  }
}
