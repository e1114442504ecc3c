import { bytesEqual } from "../../../core/base/index.ts";
import {
  childAt,
  childrenOf,
  heightOf,
  keyBytesOf,
  nextPageOf,
  rootsOf,
  sortPrefixAt,
} from "../../../core/storage/btree/index.ts";
import { LEAVES_AT_ONCE_MAX } from "../../data/limits.ts";
import { partitionPoint, StoredTree } from "./stored-tree.ts";
import type { ValueChange } from "./types.ts";

/** Two versions of a B+tree. Page numbers are never reused, so they identify subtrees across versions. */
export interface TreeChange {
  readonly before: StoredTree;
  readonly after: StoredTree;
  /** The written pages and their ancestors. Any other subtree that both versions have is the same in both. */
  readonly dirty: ReadonlySet<number>;
}

/** This sorts after every sort prefix, whose characters are bytes. */
const HIGHEST_PREFIX = "\u0100";

/**
 * Opens both versions of a value's tree. A write that changes no count leaves the pages above it alone, so the path to
 * such a page is found by searching for its first element.
 */
export async function openTreeChange(change: ValueChange, tree: number): Promise<TreeChange> {
  const [before, after] = await Promise.all([
    StoredTree.open(change.before, change.written, tree),
    StoredTree.open(change.after, change.written, tree),
  ]);
  const dirty = new Set(change.written);
  if (heightOf(before.root) < 2) return { before, after, dirty };
  const prefixes = await firstPrefixesOf(await detachedPages(before, change), keyBytesOf(before.root), change);
  const markBelow = async (page: Uint8Array, low: string, high: string): Promise<boolean> => {
    const children = childrenOf(page);
    for (let at = 0, from = low; heightOf(page) > 1 && at < children.length; at += 1) {
      const child = children[at] as number;
      const to = at + 1 < children.length ? sortPrefixAt(page, at + 1) : high;
      if (hasBetween(prefixes, from, to) && (await markBelow(await before.pages.page(child), from, to)))
        dirty.add(child);
      from = to;
    }
    return children.some((child) => dirty.has(child));
  };
  if (prefixes.length > 0) await markBelow(before.root, "", HIGHEST_PREFIX);
  return { before, after, dirty };
}

function hasBetween(sorted: readonly string[], from: string, to: string): boolean {
  const first = sorted[partitionPoint(0, sorted.length, (at) => (sorted[at] as string) < from)];
  return first !== undefined && first <= to;
}

/** Returns the old pages that were written, and that no path of written pages connects with the root. */
async function detachedPages({ root, pages }: StoredTree, { written }: ValueChange): Promise<number[]> {
  const detached = new Set([...written].filter((number) => number < nextPageOf(pages.head)));
  for (const { page } of rootsOf(pages.head)) detached.delete(page);
  const visit = async (page: Uint8Array): Promise<void> => {
    for (const child of childrenOf(page))
      if (detached.delete(child) && heightOf(page) > 1) await visit(await pages.page(child));
  };
  await visit(root);
  return [...detached];
}

/** Returns the sorted prefixes of the first old elements below those pages that belong to the tree and have changed. */
async function firstPrefixesOf(numbers: number[], keyBytes: number, { before, after }: ValueChange): Promise<string[]> {
  const prefixes: string[] = [];
  while (numbers.length > 0) {
    const some = numbers.splice(-LEAVES_AT_ONCE_MAX);
    // Deleted pages are dropped first, because those of large elements would take much memory.
    const kept = (await after.find(some)).flatMap((page, at) => (page ? [{ page, number: some[at] as number }] : []));
    const old = await before.find(kept.map(({ number }) => number));
    for (const [at, { page }] of kept.entries()) {
      let first = old[at];
      // The two trees of a value differ in the length of their keys.
      if (first === undefined || bytesEqual(first, page) || keyBytesOf(first) !== keyBytes) continue;
      while (heightOf(first) > 0) first = await before.page(childAt(first, 0));
      prefixes.push(sortPrefixAt(first, 0));
    }
  }
  return prefixes.sort();
}
