import { bytesEqual } from "../../../core/base/index.ts";
import {
  childAt,
  childrenOf,
  hasWrapped,
  heightOf,
  keyBytesOf,
  nextPageOf,
  rootsOf,
  sortPrefixAt,
} from "../../../core/storage/btree/index.ts";
import { LEAVES_AT_ONCE_MAX } from "../../data/limits.ts";
import { partitionPoint, StoredTree } from "./stored-tree.ts";
import type { ValueChange } from "./types.ts";
import type { ValuePages } from "./value-pages.ts";

/** Two versions of a B+tree. The number of a page that was not written identifies it across the versions. */
export interface TreeChange {
  readonly before: StoredTree;
  readonly after: StoredTree;
  /** The written pages and their ancestors. Any other subtree that both versions have is the same in both. */
  readonly dirty: ReadonlySet<number>;
}

/** Pages that may be overflow pages, of up to 1 MiB each, are read in smaller groups. */
const ANY_PAGES_AT_ONCE_MAX = 64;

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

/** Returns the written pages that may be old, and that no path of written pages connects with the root. */
async function detachedPages({ root, pages }: StoredTree, { written }: ValueChange): Promise<number[]> {
  const firstNew = hasWrapped(pages.head) ? Number.POSITIVE_INFINITY : nextPageOf(pages.head);
  const detached = new Set([...written].filter((number) => number < firstNew));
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
  const mayBeReused = hasWrapped(after.head);
  while (numbers.length > 0) {
    const some = numbers.splice(mayBeReused ? -ANY_PAGES_AT_ONCE_MAX : -LEAVES_AT_ONCE_MAX);
    // Deleted pages are dropped first, because those of large elements would take much memory.
    const kept = (await after.find(some)).flatMap((page, at) => (page ? [{ page, number: some[at] as number }] : []));
    const old = await before.find(kept.map(({ number }) => number));
    for (const [at, { page }] of kept.entries()) {
      const top = old[at];
      // The two trees of a value differ in the length of their keys.
      if (top === undefined || keyBytesOf(top) !== keyBytes) continue;
      // A leaf can keep its bytes when an element is replaced, if the new one reuses the number of the overflow page.
      if (!mayBeReused && bytesEqual(top, page)) continue;
      const leaf = await firstLeafBelow(top, before, mayBeReused);
      if (leaf !== undefined) prefixes.push(sortPrefixAt(leaf, 0));
    }
  }
  return prefixes.sort();
}

/**
 * A reused number may have belonged to an overflow page, which has arbitrary bytes. The result is then undefined or
 * meaningless. That is harmless, because a wrong prefix only causes a search that finds no written page.
 */
async function firstLeafBelow(
  top: Uint8Array,
  pages: ValuePages,
  mayBeReused: boolean,
): Promise<Uint8Array | undefined> {
  let page: Uint8Array | undefined = top;
  for (let height = heightOf(top); height > 0 && page !== undefined; height -= 1) {
    const child = childAt(page, 0);
    [page] = await (mayBeReused ? pages.find([child]) : pages.load([child]));
  }
  return page;
}
