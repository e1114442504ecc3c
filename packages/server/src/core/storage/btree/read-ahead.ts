import { COMMAND_VALUES_BYTES_MAX } from "../../base/index.ts";
import { hasOverflowName, overflowBytesAt, overflowPageAt, overflowPageBytesAt } from "./entry-body.ts";
import { childAt, entriesOf, heightOf, subtreeCountAt } from "./page.ts";
import type { Pages, PagesAhead } from "./page-store.ts";

/** The part of its elements that a command reads. */
export type ElementPart = "suffix" | "value";

/** A cursor's position in a scan. */
export interface Scan {
  readonly pages: PagesAhead;
  readonly path: readonly Uint8Array[];
  readonly at: readonly number[];
  readonly depth: number;
  /** The number of elements that the scan has passed. It is negative for a scan in reverse order. */
  readonly moves: number;
}

/** A scan reads ahead by this multiple of what it has passed, so the number of its restarts is logarithmic. */
const AHEAD_FACTOR = 3;
const LEAVES_AHEAD_MIN = 4;
const ELEMENTS_AHEAD_MIN = 16;
const BYTES_AHEAD_MIN: number = 64 * 1024;

type Visit = (leaf: Uint8Array, entry: number) => void;

/** Returns the size of the overflow page that a read of this part needs, or 0 if it needs none. */
const neededBytes = (leaf: Uint8Array, entry: number, part: ElementPart): number =>
  part === "value" || hasOverflowName(leaf, entry) ? overflowBytesAt(leaf, entry) : 0;

/** Queues the overflow page of one element, if a read of this part needs it. */
export function prefetchOverflow(pages: PagesAhead, leaf: Uint8Array, entry: number, part: ElementPart): void {
  const bytes = neededBytes(leaf, entry, part);
  if (bytes === 0) return;
  const pageBytes = overflowPageBytesAt(leaf, entry) || bytes;
  for (let at = 0; at * pageBytes < bytes; at += 1) pages.peek(overflowPageAt(leaf, entry) + at, pageBytes);
}

/**
 * Handles a missing leaf during a scan: queues as many following leaves as the scan has visited, under any parent.
 * Restarting the command for each leaf, or for each parent, would take quadratic time.
 */
export function prefetchLeaves(pages: Pages, { path, at, depth }: Scan, step: 1 | -1, visited: number): void {
  let left = Math.max(LEAVES_AHEAD_MIN, visited);
  const descend = (page: Uint8Array, from: number): void => {
    for (let entry = from; left > 0 && entry >= 0 && entry < entriesOf(page); entry += step) {
      const number = childAt(page, entry);
      if (!pages.has(number) || heightOf(page) === 1) left -= 1;
      else {
        const child = pages.read(number);
        descend(child, step > 0 ? 0 : entriesOf(child) - 1);
      }
    }
  };
  for (let above = depth; above >= 0; above -= 1) descend(path[above] as Uint8Array, (at[above] as number) + step);
}

/** Queues the overflow pages of the elements that a scan will reach next. */
export function prefetchOverflowAhead(scan: Scan, part: ElementPart): void {
  if (scan.moves === 0) return;
  let passed = neededBytes(scan.path[scan.depth] as Uint8Array, scan.at[scan.depth] as number, part);
  eachBeside(scan, -Math.sign(scan.moves), Math.abs(scan.moves), (leaf, entry) => {
    passed += neededBytes(leaf, entry, part);
  });
  // Prefetched pages stay pinned. A scan that skips most values, as with MATCH, must not pin all of them.
  let left = Math.min(Math.max(BYTES_AHEAD_MIN, AHEAD_FACTOR * passed), COMMAND_VALUES_BYTES_MAX - passed);
  eachAhead(scan, (leaf, entry) => {
    left -= neededBytes(leaf, entry, part);
    if (left >= 0) prefetchOverflow(scan.pages, leaf, entry, part);
  });
}

/** Visits the elements that a scan will reach next, and queues those of their leaves that are not in memory. */
export function eachAhead(scan: Scan, visit: Visit): void {
  const count = Math.max(ELEMENTS_AHEAD_MIN, AHEAD_FACTOR * Math.abs(scan.moves));
  eachBeside(scan, scan.moves < 0 ? -1 : 1, count, visit);
}

/** Queues the first missing page on the way to the element at `index`. `part` says what is read of that element. */
export function prefetchRank(pages: PagesAhead, root: Uint8Array, index: number, part: ElementPart | undefined): void {
  let left = index;
  let page: Uint8Array | undefined = root;
  while (page !== undefined && heightOf(page) > 0) {
    let entry = 0;
    for (; entry + 1 < entriesOf(page) && left >= subtreeCountAt(page, entry); entry += 1)
      left -= subtreeCountAt(page, entry);
    page = pages.peek(childAt(page, entry), 0);
  }
  if (page !== undefined && part !== undefined && left < entriesOf(page)) prefetchOverflow(pages, page, left, part);
}

/** Queues the siblings that are read to decide about a merge when the child of `entry` has become underfull. */
export function prefetchSiblings(pages: PagesAhead, parent: Uint8Array, entry: number): void {
  const last = Math.min(entry + 2, entriesOf(parent) - 1);
  for (let at = Math.max(0, entry - 2); at <= last; at += 1) pages.peek(childAt(parent, at), 0);
}

function eachBeside({ pages, path, at, depth }: Scan, step: number, count: number, visit: Visit): void {
  let left = count;
  const descend = (page: Uint8Array, from: number): void => {
    for (let entry = from; left > 0 && entry >= 0 && entry < entriesOf(page); entry += step) {
      if (heightOf(page) === 0) {
        visit(page, entry);
        left -= 1;
        continue;
      }
      const child = pages.peek(childAt(page, entry), 0);
      if (child === undefined) left -= subtreeCountAt(page, entry);
      else descend(child, step > 0 ? 0 : entriesOf(child) - 1);
    }
  };
  for (let above = depth; above >= 0; above -= 1) descend(path[above] as Uint8Array, (at[above] as number) + step);
}
