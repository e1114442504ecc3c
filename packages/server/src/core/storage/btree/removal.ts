import { CommandAborted } from "./abort.ts";
import { BufferedTree } from "./buffered-tree.ts";
import type { ElementBatch } from "./element-batch.ts";
import { planRemove } from "./leaf-edits.ts";
import { bodyAt, childAt, emptyPage, entriesOf, heightOf, setSubtreeCount, slotAt, subtreeCountAt } from "./page.ts";
import { copyOf } from "./page-allocator.ts";
import { joinPages, splice, withoutEntries } from "./page-copy.ts";
import { prefetchSiblings } from "./read-ahead.ts";
import { INNER_BYTES, shouldMerge, UNDERFULL_DIVISOR } from "./shape.ts";

/** How full a page is after elements were removed from it. */
type Left = "nothing" | "little" | "enough";

/** The removal operations of a B+tree: one element, a range, or a batch. */
export abstract class TreeWithRemoval extends BufferedTree {
  /** Removes the current element. */
  remove(): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.at[depth] as number;
    const number = this.numbers[depth] as number;
    const edit = planRemove(this.shape, number, page, entry, depth === 0);
    if (edit === undefined) {
      const index = this.rank();
      return this.removeRange(index, index + 1);
    }
    this.editLeaf(edit);
    this.count -= 1;
    for (let above = depth - 1; above >= 0; above -= 1) this.recount(above, -1);
  }

  /**
   * Removes the elements with indexes from `from` up to, but excluding, `to`. Subtrees within the range are unlinked
   * unread.
   */
  removeRange(from: number, to: number): void {
    const end = Math.min(to, this.count);
    if (from >= end) return;
    if (end - from === this.count) return this.clear();
    this.#cut(this.rootNumber, from, end);
    this.count -= end - from;
    this.#shrinkRoot();
  }

  /** While the root has a single child, replaces the root with that child. */
  #shrinkRoot(): void {
    while (heightOf(this.root) > 0 && entriesOf(this.root) === 1) {
      const number = childAt(this.root, 0);
      const child = this.pages.read(number);
      this.pages.deleteOverflowPages(this.root, 0, 1);
      // Copy the child: the store's page must not change, but a root that this command owns may.
      this.put(this.rootNumber, copyOf(child));
      this.pages.delete(number);
    }
  }

  /**
   * Removes a batch of distinct elements, which must all exist. `order` lists their indexes in tree order. Only
   * affected pages are read.
   */
  removeAll(elements: ElementBatch, order: Uint32Array): void {
    if (order.length === 0) return;
    if (order.length === this.count) return this.clear();
    this.#removeBelow(this.rootNumber, elements, order);
    this.count -= order.length;
    this.#shrinkRoot();
  }

  #removeBelow(number: number, elements: ElementBatch, order: Uint32Array): Left {
    const page = this.pageOf(number);
    if (heightOf(page) > 0) return this.#removeFromChildren(number, page, elements, order);
    const entries: number[] = [];
    for (let i = 0, entry = 0; i < order.length; i += 1, entry += 1) {
      const member = order[i] as number;
      const [key, name] = [elements.keyOf(member), elements.nameOf(member)];
      while (this.compare(page, entry, key, name) < 0) entry += 1;
      entries.push(entry);
    }
    for (const entry of entries) this.pages.deleteOverflowPages(page, entry, entry + 1);
    if (entries.length === entriesOf(page)) return "nothing";
    const left = withoutEntries(page, entries);
    this.put(number, left);
    return left.length < this.shape.leafBytes / UNDERFULL_DIVISOR ? "little" : "enough";
  }

  #removeFromChildren(number: number, page: Uint8Array, elements: ElementBatch, order: Uint32Array): Left {
    const entries = entriesOf(page);
    const changed = copyOf(page);
    const left = new Array<Left>(entries).fill("enough");
    let missing: unknown;
    for (let from = 0; from < order.length; ) {
      const entry = this.#childWith(page, elements, order[from] as number);
      const to = entry + 1 === entries ? order.length : this.#firstFrom(page, entry + 1, elements, order, from);
      const number = childAt(page, entry);
      try {
        left[entry] = this.#removeBelow(number, elements, order.subarray(from, to));
      } catch (error) {
        // Continue with the other children, so that all missing pages are fetched together.
        if (!(error instanceof CommandAborted)) throw error;
        missing = error;
      }
      if (left[entry] === "nothing") this.pages.delete(number);
      setSubtreeCount(changed, entry, subtreeCountAt(page, entry) - (to - from));
      from = to;
    }
    if (missing !== undefined) throw missing;
    const emptied = [...left.keys()].filter((entry) => left[entry] === "nothing");
    for (const entry of emptied) this.pages.deleteOverflowPages(page, entry, entry + 1);
    if (emptied.length === entries) return "nothing";
    this.put(number, emptied.length === 0 ? changed : withoutEntries(changed, emptied));
    const stay = left.filter((one) => one !== "nothing");
    try {
      for (let entry = stay.length - 2; entry >= 0; entry -= 1) {
        if (stay[entry] === "little" || stay[entry + 1] === "little") this.#merge(number, entry);
      }
    } catch (error) {
      if (error instanceof CommandAborted)
        for (const [entry, one] of left.entries()) if (one === "little") prefetchSiblings(this.pages, page, entry);
      throw error;
    }
    return this.pageOf(number).length < INNER_BYTES / UNDERFULL_DIVISOR ? "little" : "enough";
  }

  /** Returns the entry of an inner page whose subtree contains the element. */
  #childWith(page: Uint8Array, elements: ElementBatch, member: number): number {
    const entry = this.lowerBound(page, elements.keyOf(member), elements.nameOf(member));
    return this.isExactMatch || entry === 0 ? entry : entry - 1;
  }

  /** Returns the first position in `order`, starting at `from`, whose element is not less than the entry. */
  #firstFrom(page: Uint8Array, entry: number, elements: ElementBatch, order: Uint32Array, from: number): number {
    let low = from;
    let high = order.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const member = order[middle] as number;
      if (this.compare(page, entry, elements.keyOf(member), elements.nameOf(member)) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  clear(): void {
    const root = this.pageOf(this.rootNumber);
    const height = heightOf(root);
    this.pages.deleteOverflowPages(root, 0, entriesOf(root));
    if (height > 0) for (let i = 0; i < entriesOf(root); i += 1) this.pages.unlink(childAt(root, i), height - 1);
    this.put(this.rootNumber, emptyPage(0, this.shape.keyBytes));
    this.count = 0;
  }

  /**
   * Removes a range of elements from a subtree, but never all of them. Returns true if the page has become underfull.
   */
  #cut(number: number, from: number, to: number): boolean {
    const page = this.pageOf(number);
    if (heightOf(page) === 0) {
      this.pages.deleteOverflowPages(page, from, to);
      const left = splice(page, from, to - from, undefined);
      this.put(number, left);
      return left.length < this.shape.leafBytes / UNDERFULL_DIVISOR;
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
    return this.#cutChildren(number, page, entry, start, end);
  }

  /** Removes a range that starts in the child of `entry`. The indexes are relative to that child's first element. */
  #cutChildren(number: number, page: Uint8Array, entry: number, from: number, to: number): boolean {
    const subtreeCount = subtreeCountAt(page, entry);
    // True if part of the first child remains.
    const staysPartly = from > 0 || to < subtreeCount;
    const first = staysPartly ? entry + 1 : entry;
    let isSmall = false;
    let less = 0;
    let left = to;
    if (staysPartly) {
      const end = Math.min(to, subtreeCount);
      isSmall = this.#cut(childAt(page, entry), from, end);
      less = end - from;
      left -= subtreeCount;
    }
    let last = first;
    for (; last < entriesOf(page) && left > 0 && left >= subtreeCountAt(page, last); last += 1) {
      left -= subtreeCountAt(page, last);
      this.pages.unlink(childAt(page, last), heightOf(page) - 1);
    }
    const removedFromLast = last < entriesOf(page) && left > 0 ? left : 0;
    if (removedFromLast > 0 && this.#cut(childAt(page, last), 0, removedFromLast)) isSmall = true;
    if (first === last && removedFromLast === 0 && !isSmall) {
      this.changeSubtreeCount(number, page, entry, -less);
      return page.length < INNER_BYTES / UNDERFULL_DIVISOR;
    }
    this.pages.deleteOverflowPages(page, first, last);
    const changed = splice(page, first, last - first, undefined);
    if (less > 0) setSubtreeCount(changed, entry, subtreeCount - less);
    if (removedFromLast > 0) setSubtreeCount(changed, first, subtreeCountAt(changed, first) - removedFromLast);
    this.put(number, changed);
    if (isSmall) for (let i = first; i >= 0 && i >= first - 2; i -= 1) this.#merge(number, i);
    return this.pageOf(number).length < INNER_BYTES / UNDERFULL_DIVISOR;
  }

  #sibling(number: number): Uint8Array {
    try {
      return this.pageOf(number);
    } catch (error) {
      if (error instanceof CommandAborted) this.hasMissedSibling = true;
      throw error;
    }
  }

  /** Merges a child with its right sibling if one of them is underfull and both fit comfortably in one page. */
  #merge(number: number, entry: number): void {
    const page = this.pageOf(number);
    if (entry + 1 >= entriesOf(page)) return;
    const [left, right] = [childAt(page, entry), childAt(page, entry + 1)];
    const first = this.#sibling(left);
    let second = this.#sibling(right);
    if (!shouldMerge(first.length, second.length, this.limit(first))) return;
    let moved = 0;
    if (heightOf(second) > 0) {
      // The right page's first key becomes significant after the merge, so replace it with the parent's separator.
      const slot = slotAt(page, entry + 1);
      const key = page.slice(slot, slot + this.shape.keyBytes);
      const body = page.slice(bodyAt(page, entry + 1), bodyAt(page, entry + 2));
      this.pages.deleteOverflowPages(second, 0, 1);
      second = splice(second, 0, 1, { key, body, child: childAt(second, 0), subtreeCount: subtreeCountAt(second, 0) });
      moved = 1;
    }
    const elementCount = subtreeCountAt(page, entry) + subtreeCountAt(page, entry + 1);
    this.put(left, joinPages(first, second));
    this.pages.delete(right);
    if (moved === 0) this.pages.deleteOverflowPages(page, entry + 1, entry + 2);
    const changed = splice(page, entry + 1, 1, undefined);
    setSubtreeCount(changed, entry, elementCount);
    this.put(number, changed);
  }
}
