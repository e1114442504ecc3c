import type { RowArena } from "./rows/row-arena.ts";
import type { WriteQueue } from "./write-queue.ts";

/** The rest of the memtable is for the entry with which each leader exceeds the allowance. */
const USABLE_SHARE = 15 / 16;
/** The share of the memtable that may be filled while no batch is being written. A flush starts well below it. */
const IDLE_SHARE = 2 / 3;
/** The share of the memtable's free space that may be filled as soon as a batch has begun. */
const BURST_SHARE = 1 / 3;
/** A batch is expected to take at least this long, so that quick ones do not turn the throttle off for the next. */
const EXPECTED_MS_MIN = 250;

/**
 * Returns how many more bytes leaders may add to the memtable now.
 *
 * A full memtable stops all writes until the flush completes, and also the reads that wait for committed entries. Its
 * free space is therefore released gradually while the engine writes a batch. After the time that recent batches took,
 * two thirds are released. The rest follows ever more slowly, so that some space remains however long the batch takes.
 */
export function writeAllowanceBytes(
  { activeBytes, unflushedBytes }: Pick<RowArena, "activeBytes" | "unflushedBytes">,
  { runningMs, recentDurationMs }: Pick<WriteQueue, "runningMs" | "recentDurationMs">,
  memtableBytesMax: number,
): number {
  const expectedMs = Math.max(recentDurationMs, EXPECTED_MS_MIN);
  const share =
    runningMs === undefined ? IDLE_SHARE : (runningMs + BURST_SHARE * expectedMs) / (runningMs + expectedMs);
  const frozenBytes = unflushedBytes - activeBytes;
  return share * (USABLE_SHARE * memtableBytesMax - frozenBytes) - activeBytes;
}
