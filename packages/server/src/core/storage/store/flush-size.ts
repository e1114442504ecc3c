import type { RowArena } from "./rows/row-arena.ts";

/**
 * The number of changed rows that triggers a flush. Recovery reads the old version of each changed row from the engine,
 * so this number bounds the recovery time.
 */
export const FLUSH_ROWS = 20_000;
/**
 * A higher limit for workloads that keep overwriting a few hot keys. A row is flushed once however often it was
 * overwritten, so waiting saves the engine most of its work.
 */
export const FLUSH_ROWS_HOT_KEYS = 128_000;
/** The higher limit applies if the number of overwrites suggests that the writes go to at most this many keys. */
const HOT_KEYS_MAX = 200_000;

/** Returns true if the memtable is large enough to flush. */
export function isFlushSize(
  { activeBytes, activeRows, activeWrites }: Pick<RowArena, "activeBytes" | "activeRows" | "activeWrites">,
  flushBytes: number,
): boolean {
  if (activeBytes >= flushBytes || activeRows >= FLUSH_ROWS_HOT_KEYS) return true;
  const overwrites = activeWrites - activeRows;
  // Evenly spread writes to N keys cause about rows² / 2N overwrites, as in the birthday problem.
  return activeRows >= FLUSH_ROWS && overwrites < (activeRows * activeRows) / (2 * HOT_KEYS_MAX);
}
