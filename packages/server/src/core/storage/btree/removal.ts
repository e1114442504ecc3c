import { CommandAborted } from "./abort.ts";
import { BufferedTree } from "./buffered-tree.ts";
import type { ElementBatch } from "./element-batch.ts";
import { planRemove } from "./leaf-edits.ts";
import { compareNameAt } from "./overflow.ts";
import {
  bodyAt,
  childAt,
  emptyPage,
  entryCountOf,
  entryHeaderAt,
  heightOf,
  setSubtreeCount,
  subtreeCountAt,
} from "./page.ts";
import { copyOf } from "./page-allocator.ts";
import { joinPages, splice, withoutEntries } from "./page-copy.ts";
import { prefetchSiblings } from "./read-ahead.ts";
import { INNER_PAGE_BYTES, shouldMerge, UNDERFULL_DIVISOR } from "./shape.ts";

/** How full a page is after elements were removed from it. */
type Fill = "empty" | "underfull" | "enough";

/**
 * The part of `Tree` that removes elements (one, a range of ranks, or many given ones) and merges the pages that become
 * underfull.
 */
export abstract class TreeWithRemoval extends BufferedTree {
  /** Removes the current element. */
  remove(): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.pathEntries[depth] as number;
    const number = this.pathNumbers[depth] as number;
    const edit = planRemove(this.shape, number, page, entry, depth === 0);
    if (edit === undefined) {
      const index = this.rank();
      return this.removeRange(index, index + 1);
    }
    this.editLeaf(edit);
    this.count -= 1;
    for (let above = depth - 1; above >= 0; above -= 1) this.addToPathCount(above, -1);
  }

  /**
   * Removes the elements with ranks in [from, to). A subtree that lies wholly within the range is unlinked without
   * being read.
   */
  removeRange(from: number, to: number): void {
    const end = Math.min(to, this.count);
    if (from >= end) return;
    if (end - from === this.count) return this.clear();
    this.#removeRangeBelow(this.rootNumber, from, end);
    this.count -= end - from;
    this.#shrinkRoot();
  }

  /** While the root has a single child, replaces the root with that child. */
  #shrinkRoot(): void {
    while (heightOf(this.root) > 0 && entryCountOf(this.root) === 1) {
      const number = childAt(this.root, 0);
      const child = this.pages.read(number);
      this.pages.deleteOverflowPages(this.root, 0, 1);
      // Copy the child: the store's page must not change, but a root that this command owns may.
      this.put(this.rootNumber, copyOf(child));
      this.pages.delete(number);
    }
  }

  /**
   * Removes the given elements, which must be distinct and must all exist. `order` lists their indexes in tree order.
   * Only the affected pages are read.
   */
  removeAll(elements: ElementBatch, order: Uint32Array): void {
    if (order.length === 0) return;
    if (order.length === this.count) return this.clear();
    this.#removeBelow(this.rootNumber, elements, order);
    this.count -= order.length;
    this.#shrinkRoot();
  }

  /** Compares an entry with an element. Returns a negative number, 0 or a positive number. */
  #compare(page: Uint8Array, entry: number, elements: ElementBatch, index: number): number {
    const order = elements.compareKey(page, entryHeaderAt(page, entry), index);
    return order !== 0 ? order : compareNameAt(page, entry, elements.nameOf(index), this.pages);
  }

  /** Implements `removeAll` for the subtree of one page. */
  #removeBelow(number: number, elements: ElementBatch, order: Uint32Array): Fill {
    const page = this.pageOf(number);
    if (heightOf(page) > 0) return this.#removeFromChildren(number, page, elements, order);
    const entries: number[] = [];
    for (let i = 0, entry = 0; i < order.length; i += 1, entry += 1) {
      const index = order[i] as number;
      while (this.#compare(page, entry, elements, index) < 0) entry += 1;
      entries.push(entry);
    }
    for (const entry of entries) this.pages.deleteOverflowPages(page, entry, entry + 1);
    if (entries.length === entryCountOf(page)) return "empty";
    const shrunk = withoutEntries(page, entries);
    this.put(number, shrunk);
    return shrunk.length < this.shape.leafBytes / UNDERFULL_DIVISOR ? "underfull" : "enough";
  }

  #removeFromChildren(number: number, page: Uint8Array, elements: ElementBatch, order: Uint32Array): Fill {
    const entries = entryCountOf(page);
    const changed = copyOf(page);
    const fills = new Array<Fill>(entries).fill("enough");
    const emptied: number[] = [];
    let abort: unknown;
    for (let from = 0; from < order.length; ) {
      const entry = this.#childContaining(page, elements, order[from] as number);
      const to = entry + 1 === entries ? order.length : this.#firstNotBelow(page, entry + 1, elements, order, from);
      const child = childAt(page, entry);
      try {
        fills[entry] = this.#removeBelow(child, elements, order.subarray(from, to));
      } catch (error) {
        // Continue with the other children, so that all missing pages are fetched together.
        if (!(error instanceof CommandAborted)) throw error;
        abort = error;
      }
      if (fills[entry] === "empty") {
        this.pages.delete(child);
        emptied.push(entry);
      }
      setSubtreeCount(changed, entry, subtreeCountAt(page, entry) - (to - from));
      from = to;
    }
    if (abort !== undefined) throw abort;
    for (const entry of emptied) this.pages.deleteOverflowPages(page, entry, entry + 1);
    if (emptied.length === entries) return "empty";
    this.put(number, emptied.length === 0 ? changed : withoutEntries(changed, emptied));
    const keptFills = emptied.length === 0 ? fills : fills.filter((fill) => fill !== "empty");
    try {
      for (let entry = keptFills.length - 2; entry >= 0; entry -= 1) {
        if (keptFills[entry] === "underfull" || keptFills[entry + 1] === "underfull") this.#mergeIfSmall(number, entry);
      }
    } catch (error) {
      if (error instanceof CommandAborted)
        for (const [entry, fill] of fills.entries())
          if (fill === "underfull") prefetchSiblings(this.pages, page, entry);
      throw error;
    }
    return this.pageOf(number).length < INNER_PAGE_BYTES / UNDERFULL_DIVISOR ? "underfull" : "enough";
  }

  /** Returns the entry of an inner page whose subtree contains the element. */
  #childContaining(page: Uint8Array, elements: ElementBatch, index: number): number {
    const entry = this.lowerBound(page, elements.keyOf(index), elements.nameOf(index));
    return this.isExactMatch || entry === 0 ? entry : entry - 1;
  }

  /** Returns the first position in `order`, starting at `from`, whose element is not less than the entry. */
  #firstNotBelow(page: Uint8Array, entry: number, elements: ElementBatch, order: Uint32Array, from: number): number {
    let low = from;
    let high = order.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const index = order[middle] as number;
      if (this.#compare(page, entry, elements, index) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  clear(): void {
    const root = this.pageOf(this.rootNumber);
    const height = heightOf(root);
    this.pages.deleteOverflowPages(root, 0, entryCountOf(root));
    if (height > 0) for (let i = 0; i < entryCountOf(root); i += 1) this.pages.unlink(childAt(root, i), height - 1);
    this.put(this.rootNumber, emptyPage(0, this.shape.keyBytes));
    this.count = 0;
  }

  /**
   * Removes a range of ranks from the subtree of a page, which must keep at least one element. Returns true if the page
   * is then underfull.
   */
  #removeRangeBelow(number: number, from: number, to: number): boolean {
    const page = this.pageOf(number);
    if (heightOf(page) === 0) {
      this.pages.deleteOverflowPages(page, from, to);
      const shrunk = splice(page, from, to - from, undefined);
      this.put(number, shrunk);
      return shrunk.length < this.shape.leafBytes / UNDERFULL_DIVISOR;
    }
    let entry = 0;
    let start = from;
    let end = to;
    for (
      let subtreeCount = subtreeCountAt(page, 0);
      start >= subtreeCount;
      subtreeCount = subtreeCountAt(page, entry)
    ) {
      start -= subtreeCount;
      end -= subtreeCount;
      entry += 1;
    }
    return this.#removeRangeFromChildren(number, page, entry, start, end);
  }

  /** Removes a range that starts in the child of `entry`. Ranks count from that child's first element. */
  #removeRangeFromChildren(number: number, page: Uint8Array, entry: number, from: number, to: number): boolean {
    const subtreeCount = subtreeCountAt(page, entry);
    const isFirstChildKept = from > 0 || to < subtreeCount;
    const first = isFirstChildKept ? entry + 1 : entry;
    let hasUnderfullChild = false;
    let removedFromFirst = 0;
    let remaining = to;
    if (isFirstChildKept) {
      const end = Math.min(to, subtreeCount);
      hasUnderfullChild = this.#removeRangeBelow(childAt(page, entry), from, end);
      removedFromFirst = end - from;
      remaining -= subtreeCount;
    }
    // The children in [first, last) lie wholly within the range, and are unlinked without being read.
    let last = first;
    for (; last < entryCountOf(page) && remaining > 0 && remaining >= subtreeCountAt(page, last); last += 1) {
      remaining -= subtreeCountAt(page, last);
      this.pages.unlink(childAt(page, last), heightOf(page) - 1);
    }
    const removedFromLast = last < entryCountOf(page) && remaining > 0 ? remaining : 0;
    if (removedFromLast > 0 && this.#removeRangeBelow(childAt(page, last), 0, removedFromLast))
      hasUnderfullChild = true;
    if (first === last && removedFromLast === 0 && !hasUnderfullChild) {
      this.addToChildCount(number, page, entry, -removedFromFirst);
      return page.length < INNER_PAGE_BYTES / UNDERFULL_DIVISOR;
    }
    this.pages.deleteOverflowPages(page, first, last);
    const changed = splice(page, first, last - first, undefined);
    if (removedFromFirst > 0) setSubtreeCount(changed, entry, subtreeCount - removedFromFirst);
    if (removedFromLast > 0) setSubtreeCount(changed, first, subtreeCountAt(changed, first) - removedFromLast);
    this.put(number, changed);
    if (hasUnderfullChild) for (let i = first; i >= 0 && i >= first - 2; i -= 1) this.#mergeIfSmall(number, i);
    return this.pageOf(number).length < INNER_PAGE_BYTES / UNDERFULL_DIVISOR;
  }

  #readSibling(number: number): Uint8Array {
    try {
      return this.pageOf(number);
    } catch (error) {
      if (error instanceof CommandAborted) this.hasMissedSibling = true;
      throw error;
    }
  }

  /** Merges a child with its right sibling if one of them is underfull and both fit comfortably in one page. */
  #mergeIfSmall(number: number, entry: number): void {
    const page = this.pageOf(number);
    if (entry + 1 >= entryCountOf(page)) return;
    const [left, right] = [childAt(page, entry), childAt(page, entry + 1)];
    const first = this.#readSibling(left);
    let second = this.#readSibling(right);
    if (!shouldMerge(first.length, second.length, this.bytesMaxOf(first))) return;
    const isInner = heightOf(second) > 0;
    if (isInner) {
      // The right page's first key becomes significant after the merge, so replace it with the parent's separator.
      const header = entryHeaderAt(page, entry + 1);
      const key = page.slice(header, header + this.shape.keyBytes);
      const body = page.slice(bodyAt(page, entry + 1), bodyAt(page, entry + 2));
      this.pages.deleteOverflowPages(second, 0, 1);
      second = splice(second, 0, 1, { key, body, child: childAt(second, 0), subtreeCount: subtreeCountAt(second, 0) });
    }
    const elementCount = subtreeCountAt(page, entry) + subtreeCountAt(page, entry + 1);
    this.put(left, joinPages(first, second));
    this.pages.delete(right);
    // A merged inner page has taken over the parent's separator, and with it the separator's overflow pages.
    if (!isInner) this.pages.deleteOverflowPages(page, entry + 1, entry + 2);
    const changed = splice(page, entry + 1, 1, undefined);
    setSubtreeCount(changed, entry, elementCount);
    this.put(number, changed);
  }
}
