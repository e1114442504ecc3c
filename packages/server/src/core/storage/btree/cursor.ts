import { bytesEqual, EMPTY_BYTES, OWN_BUFFER_BYTES_MIN, u16At } from "../../base/index.ts";
import { abortCommand, CommandAborted } from "./abort.ts";
import {
  compareInlineBodies,
  hasInlineValue,
  INLINE_NAME_BYTES_MAX,
  inlineNameBytes,
  overflowBytesOf,
  valueLengthAt,
  valuePrefix,
} from "./entry-body.ts";
import { compareNameAt, hasNameAt, nameAt, valueAt } from "./overflow.ts";
import {
  bodyAt,
  childAt,
  compareKeys,
  elementsBefore,
  entryCountOf,
  entryHeaderAt,
  entryHeaderBytesOf,
  hasKeyAt,
  heightOf,
  PAGE_HEADER_BYTES,
  subtreeCountAt,
} from "./page.ts";
import { copyOf } from "./page-allocator.ts";
import type { Pages } from "./page-store.ts";
import {
  type ElementPart,
  eachAhead,
  prefetchLeaves,
  prefetchOverflow,
  prefetchOverflowAhead,
  prefetchRank,
  prefetchSiblings,
  prefetchSubtree,
  type ScanPosition,
} from "./read-ahead.ts";
import type { Shape } from "./shape.ts";

/**
 * A cursor over a B+tree, like LevelDB's iterator. `seek` positions it by key and name, and `seekAt` by rank, which is
 * an element's index in the tree's order. A change to the tree invalidates the position.
 *
 * A method that needs a page that is not in memory aborts the command, which runs again when the page has been fetched.
 * To keep the number of runs low, the cursor first queues the pages that the command is likely to need next
 * (`read-ahead.ts`).
 */
export abstract class Cursor<Source extends Pages = Pages> {
  protected readonly pages: Source;
  protected readonly shape: Shape;
  /** The root's page number, which never changes. A root that is a leaf is stored in the head row instead. */
  protected readonly rootNumber: number;
  root: Uint8Array;
  /** The number of elements in the tree. */
  count: number;
  /** The path from the root to the cursor's position: the page number, the page and the entry index at each depth. */
  protected readonly pathNumbers: number[] = [0, 0, 0, 0];
  protected readonly path: Uint8Array[] = [EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES];
  protected readonly pathEntries: number[] = [0, 0, 0, 0];
  /** The depth of the path's leaf. The root is at depth 0. */
  protected depth = 0;
  /** True if the last `seek` found an exact match. */
  isExactMatch = false;
  /** The location of the current element, which `locate` sets. */
  page: Uint8Array = EMPTY_BYTES;
  keyFrom = 0;
  nameFrom = 0;
  valueFrom = 0;
  valueEnd = 0;
  /** The number of leaves that `next`, `previous` and `advanceTo` have visited. It determines how far to read ahead. */
  #visitedLeaves = 0;
  /** The number of calls of `advanceTo`. */
  #advances = 0;
  /** True while `advanceTo` seeks another leaf. A missing page then starts read-ahead. */
  #readsAhead = false;
  /** The number of calls of `next` since the last seek, minus those of `previous`. Read-ahead grows with it. */
  #moves = 0;
  /**
   * Set once an overflow page was not in memory. The command is then aborting, and seeks further elements only to
   * prefetch their pages. Those seeks also queue the overflow pages that hold this part of the element.
   */
  #missedPart: ElementPart | undefined = undefined;
  /**
   * Set once a merge has needed a sibling page that was not in memory. The command is then aborting, and further seeks
   * also queue the siblings of their leaves.
   */
  protected hasMissedSibling = false;

  constructor(pages: Source, shape: Shape, rootNumber: number, root: Uint8Array, count: number) {
    this.pages = pages;
    this.shape = shape;
    this.rootNumber = rootNumber;
    this.root = root;
    this.count = count;
  }

  /** Reuses the cursor for another tree of the same shape. */
  protected reset(root: Uint8Array, count: number): void {
    this.root = root;
    this.count = count;
    this.#visitedLeaves = 0;
    this.#missedPart = undefined;
  }

  protected pageOf(number: number): Uint8Array {
    return number === this.rootNumber ? this.root : this.pages.read(number);
  }

  /** Works like `pageOf`, but the element counts may be out of date, because a search by key does not use them. */
  protected pageForSearch(number: number): Uint8Array {
    return this.pageOf(number);
  }

  /** Returns the page at this depth of the path, including changes to its element counts since the last seek. */
  protected pageAt(depth: number): Uint8Array {
    return this.path[depth] as Uint8Array;
  }

  /** Compares the current element's key with `key`. */
  compareKey(key: Uint8Array): number {
    const page = this.path[this.depth] as Uint8Array;
    return compareKeys(page, entryHeaderAt(page, this.entry), key, 0, key.length);
  }

  /** Compares the current element with that of another cursor, whose tree must have the same ordering. */
  compareWith(other: Cursor): number {
    try {
      return this.#compareWith(this.path[this.depth] as Uint8Array, this.pathEntries[this.depth] as number, other);
    } catch (error) {
      throw this.#readAheadAfterMiss(error, "name");
    }
  }

  #compareWith(page: Uint8Array, entry: number, other: Cursor): number {
    const otherPage = other.path[other.depth] as Uint8Array;
    const otherEntry = other.entry;
    const otherHeader = entryHeaderAt(otherPage, otherEntry);
    const order = compareKeys(page, entryHeaderAt(page, entry), otherPage, otherHeader, this.shape.keyBytes);
    if (order !== 0) return order;
    return (
      compareInlineBodies(page, bodyAt(page, entry), otherPage, bodyAt(otherPage, otherEntry)) ??
      compareNameAt(page, entry, other.name, this.pages)
    );
  }

  /** Finds by binary search the page's first entry that is not less than the key and name. Sets `isExactMatch`. */
  protected lowerBound(page: Uint8Array, key: Uint8Array, name: Uint8Array): number {
    const { keyBytes } = this.shape;
    const headerBytes = entryHeaderBytesOf(page);
    let low = 0;
    let high = entryCountOf(page);
    this.isExactMatch = false;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const header = PAGE_HEADER_BYTES + middle * headerBytes;
      let order = 0;
      for (let i = 0; i < keyBytes && order === 0; i += 1) order = (page[header + i] as number) - (key[i] as number);
      if (order === 0) order = compareNameAt(page, middle, name, this.pages);
      if (order === 0) {
        this.isExactMatch = true;
        return middle;
      }
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Moves to the first element that is not less than the key and name. Returns true if the element is equal. Otherwise
   * the cursor may be just after a leaf's last entry, so call `moveToElement` before reading.
   */
  seek(key: Uint8Array, name: Uint8Array): boolean {
    let number = this.rootNumber;
    for (let depth = 0; ; depth += 1) {
      const page = this.pageForSearch(number);
      let entry = this.lowerBound(page, key, name);
      const isLeaf = heightOf(page) === 0;
      // An inner entry is the lower bound of its subtree, so descend into the last entry that is not greater than the
      // key and name.
      if (!isLeaf && !this.isExactMatch && entry > 0) entry -= 1;
      this.#setPath(depth, number, page, entry);
      if (isLeaf) return this.#finishSeek(this.isExactMatch);
      number = childAt(page, entry);
      if (this.#readsAhead && !this.#isCached(number)) this.#readAheadAndAbort(depth, 1);
    }
  }

  /**
   * Advances to the first element that is not less than the current element of `other`, whose tree must have the same
   * ordering. Returns true if the elements are equal. The tree must not have changed since the cursor was last
   * positioned.
   */
  advanceTo(other: Cursor): boolean {
    this.#advances += 1;
    try {
      return this.#advanceTo(other);
    } catch (error) {
      if (error instanceof CommandAborted) this.prefetchAlong(other, other.#moves);
      throw error;
    }
  }

  #advanceTo(other: Cursor): boolean {
    const leaf = this.path[this.depth];
    const entries = leaf === undefined ? 0 : entryCountOf(leaf);
    if (leaf === undefined || entries === 0 || this.#compareWith(leaf, entries - 1, other) < 0) {
      this.#visitedLeaves += 1;
      this.#readsAhead = true;
      this.seek(other.key, other.name);
      this.#readsAhead = false;
      return this.isExactMatch;
    }
    let entry = this.pathEntries[this.depth] as number;
    let order = this.#compareWith(leaf, entry, other);
    for (; order < 0; order = this.#compareWith(leaf, entry, other)) entry += 1;
    this.pathEntries[this.depth] = entry;
    return order === 0;
  }

  /** In a tree of one leaf, moves to the element with this name, whatever its key. Returns false if there is none. */
  seekName(name: Uint8Array): boolean {
    const { root } = this;
    const entries = entryCountOf(root);
    let entry = 0;
    while (entry < entries && !hasNameAt(root, entry, name, this.pages)) entry += 1;
    this.#setPath(0, this.rootNumber, root, entry);
    return this.#finishSeek(entry < entries);
  }

  /** Moves to the element with this rank. Returns false if the position is past the last element. */
  seekAt(index: number): boolean {
    let rank = index;
    let number = this.rootNumber;
    let elementCount = this.count;
    for (let depth = 0; ; depth += 1) {
      const page = this.pageOf(number);
      if (heightOf(page) === 0) {
        this.#setPath(depth, number, page, rank);
        return this.#finishSeek(rank < entryCountOf(page));
      }
      // Scan from the nearer end, because lists and streams are read at both ends.
      let entry = 0;
      if (rank < elementCount / 2) {
        for (let childCount = subtreeCountAt(page, 0); rank >= childCount; childCount = subtreeCountAt(page, entry)) {
          rank -= childCount;
          entry += 1;
        }
      } else {
        entry = entryCountOf(page) - 1;
        let firstRank = elementCount - subtreeCountAt(page, entry);
        for (; firstRank > rank; firstRank -= subtreeCountAt(page, entry)) entry -= 1;
        rank -= firstRank;
      }
      elementCount = subtreeCountAt(page, entry);
      this.#setPath(depth, number, page, entry);
      number = childAt(page, entry);
    }
  }

  /** Ends a seek, and returns `exists`. If the command is aborting, this queues the pages around the element. */
  #finishSeek(exists: boolean): boolean {
    this.#moves = 0;
    if (this.hasMissedSibling && this.depth > 0)
      prefetchSiblings(this.pages, this.path[this.depth - 1] as Uint8Array, this.pathEntries[this.depth - 1] as number);
    if (this.#missedPart !== undefined && exists)
      prefetchOverflow(
        this.pages,
        this.path[this.depth] as Uint8Array,
        this.pathEntries[this.depth] as number,
        this.#missedPart,
      );
    return exists;
  }

  /** For a command that is aborting: queues the first missing page that `seek` would need. The cursor does not move. */
  prefetchPath(key: Uint8Array, name: Uint8Array): void {
    // A comparison with a name of this length never reads an overflow page.
    const start = name.subarray(0, INLINE_NAME_BYTES_MAX);
    for (let page: Uint8Array | undefined = this.root; page !== undefined && entryCountOf(page) > 0; ) {
      const entry = this.lowerBound(page, key, start);
      if (heightOf(page) > 0) {
        const child: number = this.isExactMatch || entry === 0 ? entry : entry - 1;
        if (this.hasMissedSibling && heightOf(page) === 1) prefetchSiblings(this.pages, page, child);
        page = this.pages.peek(childAt(page, child), 0);
        continue;
      }
      if (entry < entryCountOf(page) && hasKeyAt(page, entry, key)) prefetchOverflow(this.pages, page, entry, "name");
      return;
    }
  }

  /** Like `prefetchPath`, for `seekAt`. */
  prefetchAt(index: number): void {
    prefetchRank(this.pages, this.root, index, this.#missedPart);
  }

  /** For a command that is aborting, and will read all leaves and this part of each element: queues the next level of missing pages. */
  prefetchAll(part?: ElementPart): void {
    prefetchSubtree(this.pages, this.root, part);
  }

  /** For a command that is aborting: reads ahead for `advanceTo(other)`, in proportion to `moves`. */
  prefetchAlong(other: Cursor, moves: number = this.#advances): void {
    eachAhead({ ...other.#scanPosition(), moves }, (leaf, entry) =>
      this.prefetchPath(leaf.subarray(entryHeaderAt(leaf, entry)), EMPTY_BYTES),
    );
  }

  /** If the error means that the current element's overflow page is missing, this reads ahead. Returns the error. */
  #readAheadAfterMiss(error: unknown, part: ElementPart): unknown {
    if (!(error instanceof CommandAborted)) return error;
    this.#missedPart = part;
    prefetchOverflowAhead(this.#scanPosition(), part);
    return error;
  }

  #scanPosition(): ScanPosition {
    return { pages: this.pages, path: this.path, at: this.pathEntries, depth: this.depth, moves: this.#moves };
  }

  #setPath(depth: number, number: number, page: Uint8Array, entry: number): void {
    this.pathNumbers[depth] = number;
    this.path[depth] = page;
    this.pathEntries[depth] = entry;
    this.depth = depth;
  }

  /** Returns the rank of the current position. */
  rank(): number {
    let sum = this.pathEntries[this.depth] as number;
    for (let depth = 0; depth < this.depth; depth += 1)
      sum += elementsBefore(this.pageAt(depth), this.pathEntries[depth] as number);
    return sum;
  }

  /** Moves to the last element that is not greater than the key and name. Returns false if there is none. */
  seekLast(key: Uint8Array, name: Uint8Array): boolean {
    return this.seek(key, name) || this.previous();
  }

  /**
   * If `seek` has stopped after the last entry of a leaf, this moves to the next leaf. Returns false if there is none.
   */
  moveToElement(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    return (this.pathEntries[this.depth] as number) < entryCountOf(page) || this.#moveToLeaf(1);
  }

  /** Moves to the next element. Returns false if there is none. */
  next(): boolean {
    this.#moves += 1;
    const entry = (this.pathEntries[this.depth] as number) + 1;
    this.pathEntries[this.depth] = entry;
    return entry < entryCountOf(this.path[this.depth] as Uint8Array) || this.#moveToLeaf(1);
  }

  /** Advances by the given number of elements. Returns false if that is past the end. */
  skip(elementCount: number): boolean {
    const entry = (this.pathEntries[this.depth] as number) + elementCount;
    if (entry >= entryCountOf(this.path[this.depth] as Uint8Array)) return this.seekAt(this.rank() + elementCount);
    this.pathEntries[this.depth] = entry;
    return true;
  }

  /** Moves to the previous element. Returns false if there is none. */
  previous(): boolean {
    this.#moves -= 1;
    const entry = (this.pathEntries[this.depth] as number) - 1;
    if (entry < 0) return this.#moveToLeaf(-1);
    this.pathEntries[this.depth] = entry;
    return true;
  }

  /** Moves to the first element of the next leaf, or to the last element of the previous leaf. */
  #moveToLeaf(step: 1 | -1): boolean {
    let depth = this.depth - 1;
    for (; depth >= 0; depth -= 1) {
      const entry = (this.pathEntries[depth] as number) + step;
      if (entry >= 0 && entry < entryCountOf(this.path[depth] as Uint8Array)) break;
    }
    if (depth < 0) return false;
    this.pathEntries[depth] = (this.pathEntries[depth] as number) + step;
    for (const leaf = this.depth; depth < leaf; depth += 1) {
      const number = childAt(this.path[depth] as Uint8Array, this.pathEntries[depth] as number);
      if (!this.#isCached(number)) this.#readAheadAndAbort(depth, step);
      const page = this.pageOf(number);
      this.#setPath(depth + 1, number, page, step > 0 ? 0 : entryCountOf(page) - 1);
    }
    this.#visitedLeaves += 1;
    return true;
  }

  #isCached(number: number): boolean {
    return number === this.rootNumber || this.pages.has(number);
  }

  #readAheadAndAbort(depth: number, step: 1 | -1): never {
    prefetchLeaves(this.pages, { ...this.#scanPosition(), depth }, step, this.#visitedLeaves);
    return abortCommand();
  }

  /** The current leaf's element count, its size, and the total size of its overflow pages. */
  get leaf(): { readonly elementCount: number; readonly bytes: number; readonly overflowBytes: number } {
    const page = this.path[this.depth] as Uint8Array;
    return { elementCount: entryCountOf(page), bytes: page.length, overflowBytes: overflowBytesOf(page) };
  }

  /**
   * Returns to an element of the unchanged tree, given the `page` and `entry` that the cursor had there. This looks up
   * no page. The element can only be read: seek before moving on or changing the tree.
   */
  returnTo(leaf: Uint8Array, entry: number): void {
    this.path[this.depth] = leaf;
    this.pathEntries[this.depth] = entry;
  }

  // --- the current element

  /** The index of the current element in its leaf. */
  get entry(): number {
    return this.pathEntries[this.depth] as number;
  }

  /**
   * Sets `page`, `keyFrom`, `nameFrom`, `valueFrom` and `valueEnd` to the location of the current element, so that the
   * caller can copy it without allocating views. If the element has overflow pages, this sets only `page` and
   * `keyFrom`, and returns false.
   */
  locate(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    const entry = this.pathEntries[this.depth] as number;
    this.page = page;
    // This runs for each element of a reply, so it avoids `entryHeaderAt` and `bodyAt`, which reread the page header.
    const { keyBytes } = this.shape;
    const headerBytes = keyBytes + 2;
    const header = PAGE_HEADER_BYTES + entry * headerBytes;
    const bodies = PAGE_HEADER_BYTES + entryCountOf(page) * headerBytes;
    this.keyFrom = header;
    const body = bodies + u16At(page, header + keyBytes);
    const nameBytes = inlineNameBytes(page, body);
    if (nameBytes < 0) return false;
    this.nameFrom = body + 2;
    this.valueFrom = body + 2 + nameBytes;
    this.valueEnd =
      header + headerBytes === bodies ? page.length : bodies + u16At(page, header + headerBytes + keyBytes);
    return true;
  }

  /** A view of the current element's key. */
  get key(): Uint8Array {
    const page = this.path[this.depth] as Uint8Array;
    const header = entryHeaderAt(page, this.pathEntries[this.depth] as number);
    return page.subarray(header, header + this.shape.keyBytes);
  }

  get name(): Uint8Array {
    this.pages.onElementView();
    try {
      return nameAt(this.path[this.depth] as Uint8Array, this.pathEntries[this.depth] as number, this.pages);
    } catch (error) {
      throw this.#readAheadAfterMiss(error, "name");
    }
  }

  get value(): Uint8Array {
    this.pages.onElementView();
    return this.#readValue();
  }

  #readValue(): Uint8Array {
    try {
      return valueAt(this.path[this.depth] as Uint8Array, this.pathEntries[this.depth] as number, this.pages);
    } catch (error) {
      throw this.#readAheadAfterMiss(error, "value");
    }
  }

  /** The value, in bytes that stay valid when the store edits the page in place or reuses its memory. */
  get stableValue(): Uint8Array {
    const value = this.#readValue();
    return value.length < OWN_BUFFER_BYTES_MIN ? copyOf(value) : value;
  }

  /** The value, or at least its first `Shape.inlineValueBytes` bytes. This never reads an overflow page. */
  get valuePrefix(): Uint8Array {
    return valuePrefix(this.path[this.depth] as Uint8Array, this.pathEntries[this.depth] as number);
  }

  /** The length of the value. Never reads an overflow page. */
  get valueLength(): number {
    return valueLengthAt(this.path[this.depth] as Uint8Array, this.pathEntries[this.depth] as number);
  }

  hasValue(value: Uint8Array): boolean {
    return hasInlineValue(this.path[this.depth] as Uint8Array, this.entry, value) ?? bytesEqual(this.value, value);
  }
}
