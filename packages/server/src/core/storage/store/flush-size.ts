import type { RowArena } from "./rows/row-arena.ts";

/**
 * The number of changed rows that triggers a flush. Recovery reads the old version of each changed row from the engine,
 * so this number bounds the recovery time.
 */
export const FLUSH_ROWS = 20_000;
/**
 * The higher limit for workloads that overwrite the same rows often, where waiting saves the engine most of its work.
 */
export const FLUSH_ROWS_REWRITTEN = 128_000;
/** The higher limit applies while rows are overwritten at least as often as under uniform writes to this many keys. */
const REWRITTEN_KEYS = 200_000;

/** Returns true if the memtable is large enough to flush. */
export function isFlushSize(
  { activeBytes, activeRows, activeWrites }: Pick<RowArena, "activeBytes" | "activeRows" | "activeWrites">,
  flushBytes: number,
): boolean {
  if (activeBytes >= flushBytes || activeRows >= FLUSH_ROWS_REWRITTEN) return true;
  // Uniform writes to N keys overwrite about rows² / 2N rows (the birthday estimate).
  return activeRows >= FLUSH_ROWS && activeWrites - activeRows < (activeRows * activeRows) / (2 * REWRITTEN_KEYS);
}
