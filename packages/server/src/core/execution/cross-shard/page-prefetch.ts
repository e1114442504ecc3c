import { pagesBelow, topPagesOf } from "../../storage/btree/index.ts";
import { hasPayload } from "../state-machine/index.ts";
import type { CachedKey } from "./remote-row-cache.ts";

const FIRST_ROUND = 4;
/** A value gets at least this many further pages, times the number of the round. */
const PAGES_PER_ROUND_MIN = 16;
/** Beyond those, a round may fill this share of the batch's free memory. */
const FREE_MEMORY_SHARE = 1 / 8;
const PAGE_BYTES_MIN = 4_096;

/**
 * Prefetches pages of the values that have had a page miss. Some commands find only one missing page per run.
 * The prefetch doubles in each round while there is memory, so such commands need a logarithmic number of rounds.
 */
export function prefetchPages(cachedKeys: readonly CachedKey[], round: number, freeBytes: number): void {
  if (round < FIRST_ROUND) return;
  const missing = cachedKeys.filter(({ wantedPages }) => wantedPages !== undefined);
  for (const cachedKey of missing) {
    const pageBytes = Math.max(PAGE_BYTES_MIN, cachedKey.bytes / (cachedKey.pages?.size || 1));
    const fitting = (freeBytes * FREE_MEMORY_SHARE) / missing.length / pageBytes;
    addWantedPages(cachedKey, Math.max(round * PAGES_PER_ROUND_MIN, Math.min(2 ** (round + 2), fitting)));
  }
}

/** Adds up to `count` pages that are not cached to those that are wanted of a value, breadth first. */
function addWantedPages({ row, pages, wantedPages }: CachedKey, count: number): void {
  if (row === null || !hasPayload(row) || wantedPages === undefined) return;
  const wantedMax = wantedPages.size + count;
  const queue = topPagesOf(row.payload);
  for (const { page, mayHaveLinks, hasOverflowPages } of queue) {
    if (wantedPages.size >= wantedMax) return;
    const bytes = pages?.get(page);
    if (bytes === undefined) wantedPages.add(page);
    else if (bytes !== null && mayHaveLinks) for (const below of pagesBelow(bytes, hasOverflowPages)) queue.push(below);
  }
}
