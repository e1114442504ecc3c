import { pagesBelow, valuePages } from "../../storage/btree/index.ts";
import { hasPayload } from "../state-machine/index.ts";
import type { CachedKey } from "./row-cache.ts";

/**
 * Adds up to `count` pages that are not cached to those that are wanted of a value, breadth first. Some commands find
 * only one missing page in each run. With a `count` that grows with the rounds, they do not need a round for each.
 */
export function prefetchPages({ row, pages, wantedPages }: CachedKey, count: number): void {
  if (row === null || !hasPayload(row) || wantedPages === undefined) return;
  const wantedMax = wantedPages.size + count;
  const queue = valuePages(row.payload);
  for (const { page, hasMore, hasOverflowPages } of queue) {
    if (wantedPages.size >= wantedMax) return;
    const bytes = pages?.get(page);
    if (bytes === undefined) wantedPages.add(page);
    else if (bytes !== null && hasMore) for (const below of pagesBelow(bytes, hasOverflowPages)) queue.push(below);
  }
}
