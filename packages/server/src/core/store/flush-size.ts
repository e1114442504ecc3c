import type { RowPages } from "./rows/row-pages.ts";

/** A start after a crash reads from the engine what each changed row was before, so their number decides how long it takes. */
export const FLUSH_ROWS = 40_000;
/** Where the same rows are written again and again, waiting spares the engine most of its work: then there may be so many. */
export const FLUSH_ROWS_REWRITTEN = 128_000;
/** Writes for a row, from which on it is so. */
const REWRITTEN = 1.1;

/** Whether so much has changed that a flush begins. */
export function isFlushSize(
  { activeBytes, activeRows, activeWrites }: Pick<RowPages, "activeBytes" | "activeRows" | "activeWrites">,
  flushBytes: number,
): boolean {
  return (
    activeBytes >= flushBytes ||
    activeRows >= (activeWrites >= activeRows * REWRITTEN ? FLUSH_ROWS_REWRITTEN : FLUSH_ROWS)
  );
}
