import { pagesBelow, topPagesOf } from "../../storage/btree/index.ts";
import { hasPayload } from "../state-machine/index.ts";
import type { CachedKey } from "./remote-row-cache.ts";

/** Prefetching begins in this round of a batch. */
const FIRST_ROUND = 4;
/** A round prefetches at least this many pages of a value, multiplied by the number of the round. */
const PAGES_PER_ROUND_MIN = 16;
/** Beyond that minimum, a round may fill this share of the batch's free memory. */
const FREE_MEMORY_SHARE = 1 / 8;
/** The lower bound for the estimated size of a page. */
const PAGE_BYTES_MIN = 4_096;

/**
 * Adds further pages to the fetch of each value that has had a page miss. Some commands stop at their first missing
 * page, and would need one round per page. The prefetch doubles in each round while there is memory, so they need only
 * a logarithmic number of rounds.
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

/** Walks the value's cached pages breadth first, and adds up to `count` uncached ones to `wantedPages`. */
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
