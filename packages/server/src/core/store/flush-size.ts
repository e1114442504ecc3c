import type { RowArena } from "./rows/row-arena.ts";

/** A start after a crash reads from the engine what each changed row was before, so their number decides how long it takes. */
export const FLUSH_ROWS = 20_000;
/** Where the same rows are written again and again, waiting spares the engine most of its work: then there may be so many, ... */
export const FLUSH_ROWS_REWRITTEN = 128_000;
/** ... as long as writes come back to them as often as if they were spread over so many keys. */
const REWRITTEN_KEYS = 200_000;

/** Whether so much has changed that a flush begins. */
export function isFlushSize(
  { activeBytes, activeRows, activeWrites }: Pick<RowArena, "activeBytes" | "activeRows" | "activeWrites">,
  flushBytes: number,
): boolean {
  if (activeBytes >= flushBytes || activeRows >= FLUSH_ROWS_REWRITTEN) return true;
  // The more rows there are, the larger the part of the writes has to be that comes back to one of them.
  return activeRows >= FLUSH_ROWS && activeWrites - activeRows < (activeRows * activeRows) / (2 * REWRITTEN_KEYS);
}
