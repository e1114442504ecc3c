/**
 * The disk of a simulated host, and its faults. Directories are modelled only as names. Writes to one file are never
 * reordered, because the WAL has only one in flight. `faults/` decides when a disk fails.
 *
 * Fault model
 * - A completed write is durable. A power failure leaves any subset of the 512-byte sectors of a write in flight. A
 *   sector is written atomically, and a partial write preserves the sector's other bytes.
 * - The page cache survives a killed process. The next process may see its writes, but a later power failure can still
 *   lose them unless they are synced. The same holds for directory entries.
 * - A file that was being created may be missing or too short.
 * - On demand, reads and writes fail (a failed write may leave any part of its data), the disk fills up, hangs or slows
 *   down, bits flip, whole blocks go bad, or a write is misdirected. Damage to the frames of the last 200 ms before a
 *   crash is undone, because it could not be told from a torn write.
 *
 * Invariants
 * - All behaviour derives from the seed and virtual time.
 * - After `crash`, no request of the old process completes, and `SimCrashed` stops any of its code that still runs.
 */
export { BAD_CONTENTS, type BadContents, BLOCK_BYTES, badBlock } from "./bad-block.ts";
export { isSegment, POSITION_PATH } from "./corruption.ts";
export { SimCrashed, SimDisk, type SimDiskOptions } from "./disk.ts";
