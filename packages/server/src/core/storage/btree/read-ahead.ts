/**
 * Read-ahead for a command that is about to abort because a page is not in memory. Every abort makes the command start
 * again, so fetching one page per run would take quadratic time. These functions queue the pages that the command is
 * likely to need next, and all of them are fetched before its next run.
 */

import { LEVEL_2_COMMAND_VALUES_BYTES_MAX } from "../../base/index.ts";
import { hasOverflowName, overflowBytesAt, overflowPageAt, overflowPageBytesAt } from "./entry-body.ts";
import { childAt, entryCountOf, heightOf, subtreeCountAt } from "./page.ts";
import type { PagePrefetcher, Pages } from "./page-store.ts";

/** The part of each element that a command reads. */
export type ElementPart = "name" | "value";

/** A cursor's path from the root (the page and the entry index at each depth), and how far the cursor has scanned. */
export interface ScanPosition {
  readonly pages: PagePrefetcher;
  readonly path: readonly Uint8Array[];
  readonly at: readonly number[];
  readonly depth: number;
  /** The number of elements that the scan has passed. It is negative for a scan in reverse order. */
  readonly moves: number;
}

/** A scan reads ahead three times as far as it has come, so the command runs only a logarithmic number of times. */
const AHEAD_FACTOR = 3;
const LEAVES_AHEAD_MIN = 4;
const ELEMENTS_AHEAD_MIN = 16;
const BYTES_AHEAD_MIN: number = 64 * 1024;

type Visit = (leaf: Uint8Array, entry: number) => void;

/** Returns the size of the overflow page that a read of this part needs, or 0 if it needs none. */
const neededBytes = (leaf: Uint8Array, entry: number, part: ElementPart): number =>
  part === "value" || hasOverflowName(leaf, entry) ? overflowBytesAt(leaf, entry) : 0;

/** Queues the overflow page of one element, if a read of this part needs it. */
export function prefetchOverflow(pages: PagePrefetcher, leaf: Uint8Array, entry: number, part: ElementPart): void {
  const bytes = neededBytes(leaf, entry, part);
  if (bytes === 0) return;
  const pageBytes = overflowPageBytesAt(leaf, entry) || bytes;
  for (let at = 0; at * pageBytes < bytes; at += 1) pages.peek(overflowPageAt(leaf, entry) + at, pageBytes);
}

/**
 * Handles a missing leaf during a scan: queues as many of the following leaves as the scan has already visited, even if
 * they have other parents.
 */
export function prefetchLeaves(pages: Pages, { path, at, depth }: ScanPosition, step: 1 | -1, visited: number): void {
  let remaining = Math.max(LEAVES_AHEAD_MIN, visited);
  const descend = (page: Uint8Array, from: number): void => {
    for (let entry = from; remaining > 0 && entry >= 0 && entry < entryCountOf(page); entry += step) {
      const number = childAt(page, entry);
      if (!pages.has(number) || heightOf(page) === 1) remaining -= 1;
      else {
        const child = pages.read(number);
        descend(child, step > 0 ? 0 : entryCountOf(child) - 1);
      }
    }
  };
  for (let above = depth; above >= 0; above -= 1) descend(path[above] as Uint8Array, (at[above] as number) + step);
}

/** Queues the overflow pages of the elements that a scan will reach next. */
export function prefetchOverflowAhead(scan: ScanPosition, part: ElementPart): void {
  if (scan.moves === 0) return;
  let passed = neededBytes(scan.path[scan.depth] as Uint8Array, scan.at[scan.depth] as number, part);
  eachFollowing(scan, -Math.sign(scan.moves), Math.abs(scan.moves), (leaf, entry) => {
    passed += neededBytes(leaf, entry, part);
  });
  // Prefetched pages cannot be evicted before the command runs again. A scan that skips most values, as with MATCH,
  // must not fill the cache with them, so the limit follows the bytes that the scan has passed.
  let remaining = Math.min(Math.max(BYTES_AHEAD_MIN, AHEAD_FACTOR * passed), LEVEL_2_COMMAND_VALUES_BYTES_MAX - passed);
  eachAhead(scan, (leaf, entry) => {
    remaining -= neededBytes(leaf, entry, part);
    if (remaining >= 0) prefetchOverflow(scan.pages, leaf, entry, part);
  });
}

/** Visits the elements that a scan will reach next, and queues those of their leaves that are not in memory. */
export function eachAhead(scan: ScanPosition, visit: Visit): void {
  const count = Math.max(ELEMENTS_AHEAD_MIN, AHEAD_FACTOR * Math.abs(scan.moves));
  eachFollowing(scan, scan.moves < 0 ? -1 : 1, count, visit);
}

/** Queues the first missing page on the way to the element at `index`. `part` says what is read of that element. */
export function prefetchRank(
  pages: PagePrefetcher,
  root: Uint8Array,
  index: number,
  part: ElementPart | undefined,
): void {
  let remaining = index;
  let page: Uint8Array | undefined = root;
  while (page !== undefined && heightOf(page) > 0) {
    let entry = 0;
    for (; entry + 1 < entryCountOf(page) && remaining >= subtreeCountAt(page, entry); entry += 1)
      remaining -= subtreeCountAt(page, entry);
    page = pages.peek(childAt(page, entry), 0);
  }
  if (page !== undefined && part !== undefined && remaining < entryCountOf(page))
    prefetchOverflow(pages, page, remaining, part);
}

/** Queues the missing pages below `page` whose parents are in memory. `part` says what is read of each element. */
export function prefetchSubtree(pages: PagePrefetcher, page: Uint8Array, part: ElementPart | undefined): void {
  const isLeaf = heightOf(page) === 0;
  if (isLeaf && part === undefined) return;
  for (let entry = 0; entry < entryCountOf(page); entry += 1) {
    const child = isLeaf ? undefined : pages.peek(childAt(page, entry), 0);
    if (child !== undefined) prefetchSubtree(pages, child, part);
    else if (isLeaf && part !== undefined) prefetchOverflow(pages, page, entry, part);
  }
}

/** Queues the siblings that are read to decide about a merge when the child of `entry` has become underfull. */
export function prefetchSiblings(pages: PagePrefetcher, parent: Uint8Array, entry: number): void {
  const last = Math.min(entry + 2, entryCountOf(parent) - 1);
  for (let at = Math.max(0, entry - 2); at <= last; at += 1) pages.peek(childAt(parent, at), 0);
}

/**
 * Visits up to `count` elements after the position, or before it if `step` is -1. A page that is not in memory is
 * queued, and its elements are skipped.
 */
function eachFollowing({ pages, path, at, depth }: ScanPosition, step: number, count: number, visit: Visit): void {
  let remaining = count;
  const descend = (page: Uint8Array, from: number): void => {
    for (let entry = from; remaining > 0 && entry >= 0 && entry < entryCountOf(page); entry += step) {
      if (heightOf(page) === 0) {
        visit(page, entry);
        remaining -= 1;
        continue;
      }
      const child = pages.peek(childAt(page, entry), 0);
      if (child === undefined) remaining -= subtreeCountAt(page, entry);
      else descend(child, step > 0 ? 0 : entryCountOf(child) - 1);
    }
  };
  for (let above = depth; above >= 0; above -= 1) descend(path[above] as Uint8Array, (at[above] as number) + step);
}
