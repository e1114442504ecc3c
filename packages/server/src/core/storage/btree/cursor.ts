import { EMPTY_BYTES, u16At } from "../../base/index.ts";
import { CommandAborted } from "./abort.ts";
import {
  compareInline,
  INLINE_NAME_BYTES_MAX,
  inlineNameBytes,
  inlineValue,
  overflowBytesOf,
  overflowPageAt,
  valueLengthAt,
  valueStart,
} from "./entry-body.ts";
import { nameAt, valueAt } from "./overflow.ts";
import {
  bodyAt,
  childAt,
  elementsBefore,
  entriesOf,
  HEADER_BYTES,
  hasKeyAt,
  heightOf,
  slotAt,
  slotBytesOf,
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
  type Scan,
} from "./read-ahead.ts";
import type { Shape } from "./shape.ts";

/** A cursor over a B+tree. The `seek` methods position the cursor. A change to the tree invalidates the position. */
export abstract class Cursor<From extends Pages = Pages> {
  protected readonly pages: From;
  protected readonly shape: Shape;
  /**
   * The root's page number never changes. While the root is a leaf, it is stored inline in the collection's head row.
   */
  protected readonly rootNumber: number;
  root: Uint8Array;
  count: number;
  /** The path from the root to the cursor's position: the page number, the page and the entry index at each depth. */
  protected readonly numbers: number[] = [0, 0, 0, 0];
  protected readonly path: Uint8Array[] = [EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES];
  protected readonly at: number[] = [0, 0, 0, 0];
  protected depth = 0;
  /** True if the last `seek` found an exact match. */
  isExactMatch = false;
  /** Set by `locate`. */
  page: Uint8Array = EMPTY_BYTES;
  keyFrom = 0;
  nameFrom = 0;
  valueFrom = 0;
  valueEnd = 0;
  /** The number of leaves that `next`, `previous` and `follow` have visited. It determines how far to read ahead. */
  #visitedLeaves = 0;
  /** True while `follow` seeks to another leaf, which enables read-ahead. */
  #readsAhead = false;
  /** See `Scan.moves`. */
  #moves = 0;
  /** Set once an overflow page has been missed. Later seeks only prefetch, and also queue their overflow pages. */
  #missedPart: ElementPart | undefined = undefined;
  /** Set once a page merge has missed a page. Later seeks only prefetch, and also queue their leaf's siblings. */
  protected hasMissedSibling = false;

  constructor(pages: From, shape: Shape, rootNumber: number, root: Uint8Array, count: number) {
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

  /** Like `pageOf`, for searches by key, which do not need current element counts. */
  protected pageForSearch(number: number): Uint8Array {
    return this.pageOf(number);
  }

  /** Returns the page at this depth of the path, with any later changes to its element counts. */
  protected pageAt(depth: number): Uint8Array {
    return this.path[depth] as Uint8Array;
  }

  /** Compares an entry with a key and suffix. Returns a negative number, 0 or a positive number. */
  protected compare(page: Uint8Array, entry: number, key: Uint8Array, name: Uint8Array): number {
    const slot = slotAt(page, entry);
    for (let i = 0; i < this.shape.keyBytes; i += 1) {
      const difference = (page[slot + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return this.#compareName(page, entry, name);
  }

  /** Compares the current element's key with `key`. */
  compareKey(key: Uint8Array): number {
    const page = this.path[this.depth] as Uint8Array;
    const slot = slotAt(page, this.at[this.depth] as number);
    for (let i = 0; i < key.length; i += 1) {
      const difference = (page[slot + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** Compares the current element with that of another cursor, whose tree must have the same ordering. */
  compareWith(other: Cursor): number {
    try {
      return this.#compareWith(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, other);
    } catch (error) {
      throw this.#afterOverflowMiss(error, "suffix");
    }
  }

  #compareWith(page: Uint8Array, entry: number, other: Cursor): number {
    const otherPage = other.path[other.depth] as Uint8Array;
    const slot = slotAt(page, entry);
    const otherSlot = slotAt(otherPage, other.at[other.depth] as number);
    for (let i = 0; i < this.shape.keyBytes; i += 1) {
      const difference = (page[slot + i] as number) - (otherPage[otherSlot + i] as number);
      if (difference !== 0) return difference;
    }
    return this.#compareName(page, entry, other.name);
  }

  /**
   * Binary search: returns the first entry that is not less than the key and suffix. Sets `found` if the entry is equal.
   */
  protected lowerBound(page: Uint8Array, key: Uint8Array, name: Uint8Array): number {
    const { keyBytes } = this.shape;
    const slotBytes = slotBytesOf(page);
    let low = 0;
    let high = entriesOf(page);
    this.isExactMatch = false;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const slot = HEADER_BYTES + middle * slotBytes;
      let order = 0;
      for (let i = 0; i < keyBytes && order === 0; i += 1) order = (page[slot + i] as number) - (key[i] as number);
      if (order === 0) order = this.#compareName(page, middle, name);
      if (order === 0) {
        this.isExactMatch = true;
        return middle;
      }
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #compareName(page: Uint8Array, entry: number, name: Uint8Array): number {
    const order = compareInline(page, bodyAt(page, entry), name);
    if (order !== undefined) return order;
    const whole = nameAt(page, entry, this.pages);
    const common = Math.min(whole.length, name.length);
    for (let i = 0; i < common; i += 1) {
      const difference = (whole[i] as number) - (name[i] as number);
      if (difference !== 0) return difference;
    }
    return whole.length - name.length;
  }

  /** Moves to the first element that is not less than the key and suffix. Returns true if the element is equal. */
  seek(key: Uint8Array, name: Uint8Array): boolean {
    let number = this.rootNumber;
    for (let depth = 0; ; depth += 1) {
      const page = this.pageForSearch(number);
      let entry = this.lowerBound(page, key, name);
      const isLeaf = heightOf(page) === 0;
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
    try {
      return this.#advanceTo(other);
    } catch (error) {
      if (error instanceof CommandAborted)
        eachAhead(other.#scan(), (leaf, entry) => this.prefetchPath(leaf.subarray(slotAt(leaf, entry)), EMPTY_BYTES));
      throw error;
    }
  }

  #advanceTo(other: Cursor): boolean {
    const leaf = this.path[this.depth];
    const entries = leaf === undefined ? 0 : entriesOf(leaf);
    if (leaf === undefined || entries === 0 || this.#compareWith(leaf, entries - 1, other) < 0) {
      this.#visitedLeaves += 1;
      this.#readsAhead = true;
      this.seek(other.key, other.name);
      this.#readsAhead = false;
      return this.isExactMatch;
    }
    let entry = this.at[this.depth] as number;
    let order = this.#compareWith(leaf, entry, other);
    for (; order < 0; order = this.#compareWith(leaf, entry, other)) entry += 1;
    this.at[this.depth] = entry;
    return order === 0;
  }

  /**
   * Moves to the element with this suffix, whatever its key, in a tree of a single page. Returns false if there is none.
   */
  seekName(name: Uint8Array): boolean {
    const { root } = this;
    const entries = entriesOf(root);
    let entry = 0;
    while (entry < entries && !this.#hasName(root, entry, name)) entry += 1;
    this.#setPath(0, this.rootNumber, root, entry);
    return this.#finishSeek(entry < entries);
  }

  /** Compares from the last byte, because elements often share a prefix. */
  #hasName(page: Uint8Array, entry: number, name: Uint8Array): boolean {
    const body = bodyAt(page, entry);
    const length = inlineNameBytes(page, body);
    if (length < 0) return this.#compareName(page, entry, name) === 0;
    if (length !== name.length) return false;
    for (let i = length - 1; i >= 0; i -= 1) if (page[body + 2 + i] !== name[i]) return false;
    return true;
  }

  /** Moves to the element at `index`. Returns false if the position is past the last element. */
  seekAt(index: number): boolean {
    let left = index;
    let number = this.rootNumber;
    let elementCount = this.count;
    for (let depth = 0; ; depth += 1) {
      const page = this.pageOf(number);
      if (heightOf(page) === 0) {
        this.#setPath(depth, number, page, left);
        return this.#finishSeek(left < entriesOf(page));
      }
      // Scan from the nearer end, because lists and streams are read at both ends.
      let entry = 0;
      if (left < elementCount / 2) {
        for (let below = subtreeCountAt(page, 0); left >= below; below = subtreeCountAt(page, entry)) {
          left -= below;
          entry += 1;
        }
      } else {
        entry = entriesOf(page) - 1;
        let first = elementCount - subtreeCountAt(page, entry);
        for (; first > left; first -= subtreeCountAt(page, entry)) entry -= 1;
        left -= first;
      }
      elementCount = subtreeCountAt(page, entry);
      this.#setPath(depth, number, page, entry);
      number = childAt(page, entry);
    }
  }

  /** Ends a seek, and returns `exists`. */
  #finishSeek(exists: boolean): boolean {
    this.#moves = 0;
    if (this.hasMissedSibling && this.depth > 0)
      prefetchSiblings(this.pages, this.path[this.depth - 1] as Uint8Array, this.at[this.depth - 1] as number);
    if (this.#missedPart !== undefined && exists)
      prefetchOverflow(
        this.pages,
        this.path[this.depth] as Uint8Array,
        this.at[this.depth] as number,
        this.#missedPart,
      );
    return exists;
  }

  /**
   * For a command that is aborting: queues the first missing page that a `seek` would need. The cursor does not move.
   */
  prefetchPath(key: Uint8Array, name: Uint8Array): void {
    // A comparison with a suffix of this length never reads an overflow page.
    const start = name.subarray(0, INLINE_NAME_BYTES_MAX);
    for (let page: Uint8Array | undefined = this.root; page !== undefined && entriesOf(page) > 0; ) {
      const entry = this.lowerBound(page, key, start);
      if (heightOf(page) > 0) {
        const child: number = this.isExactMatch || entry === 0 ? entry : entry - 1;
        if (this.hasMissedSibling && heightOf(page) === 1) prefetchSiblings(this.pages, page, child);
        page = this.pages.peek(childAt(page, child), 0);
        continue;
      }
      if (entry < entriesOf(page) && hasKeyAt(page, entry, key)) prefetchOverflow(this.pages, page, entry, "suffix");
      return;
    }
  }

  /** Like `prefetchPath`, for `seekAt`. */
  prefetchAt(index: number): void {
    prefetchRank(this.pages, this.root, index, this.#missedPart);
  }

  /** Reads ahead if the error is a miss of the current element's overflow page. Returns the error. */
  #afterOverflowMiss(error: unknown, part: ElementPart): unknown {
    if (!(error instanceof CommandAborted)) return error;
    this.#missedPart = part;
    prefetchOverflowAhead(this.#scan(), part);
    return error;
  }

  #scan(): Scan {
    return { pages: this.pages, path: this.path, at: this.at, depth: this.depth, moves: this.#moves };
  }

  #setPath(depth: number, number: number, page: Uint8Array, entry: number): void {
    this.numbers[depth] = number;
    this.path[depth] = page;
    this.at[depth] = entry;
    this.depth = depth;
  }

  /** Returns the index of the current position. */
  rank(): number {
    let sum = this.at[this.depth] as number;
    for (let depth = 0; depth < this.depth; depth += 1)
      sum += elementsBefore(this.pageAt(depth), this.at[depth] as number);
    return sum;
  }

  /** Moves to the last element that is not greater than the key and suffix. Returns false if there is none. */
  seekLast(key: Uint8Array, name: Uint8Array): boolean {
    return this.seek(key, name) || this.previous();
  }

  /**
   * If the cursor is past the end of a leaf, moves to the next leaf. Returns true if the cursor is then on an element.
   */
  moveToElement(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    return (this.at[this.depth] as number) < entriesOf(page) || this.#moveToLeaf(1);
  }

  /** Moves to the next element. Returns false if there is none. */
  next(): boolean {
    this.#moves += 1;
    const entry = (this.at[this.depth] as number) + 1;
    this.at[this.depth] = entry;
    return entry < entriesOf(this.path[this.depth] as Uint8Array) || this.#moveToLeaf(1);
  }

  /** Advances by the given number of elements. Returns false if that is past the end. */
  skip(elementCount: number): boolean {
    const entry = (this.at[this.depth] as number) + elementCount;
    if (entry >= entriesOf(this.path[this.depth] as Uint8Array)) return this.seekAt(this.rank() + elementCount);
    this.at[this.depth] = entry;
    return true;
  }

  /** Moves to the previous element. Returns false if there is none. */
  previous(): boolean {
    this.#moves -= 1;
    const entry = (this.at[this.depth] as number) - 1;
    if (entry < 0) return this.#moveToLeaf(-1);
    this.at[this.depth] = entry;
    return true;
  }

  /** Moves to the first element of the next leaf, or to the last element of the previous leaf. */
  #moveToLeaf(step: 1 | -1): boolean {
    let depth = this.depth - 1;
    for (; depth >= 0; depth -= 1) {
      const entry = (this.at[depth] as number) + step;
      if (entry >= 0 && entry < entriesOf(this.path[depth] as Uint8Array)) break;
    }
    if (depth < 0) return false;
    this.at[depth] = (this.at[depth] as number) + step;
    for (const leaf = this.depth; depth < leaf; depth += 1) {
      const number = childAt(this.path[depth] as Uint8Array, this.at[depth] as number);
      if (!this.#isCached(number)) this.#readAheadAndAbort(depth, step);
      const page = this.pageOf(number);
      this.#setPath(depth + 1, number, page, step > 0 ? 0 : entriesOf(page) - 1);
    }
    this.#visitedLeaves += 1;
    return true;
  }

  #isCached(number: number): boolean {
    return number === this.rootNumber || this.pages.has(number);
  }

  #readAheadAndAbort(depth: number, step: 1 | -1): never {
    prefetchLeaves(this.pages, { ...this.#scan(), depth }, step, this.#visitedLeaves);
    return this.pages.missing();
  }

  /** The current leaf's element count, its size, and the total size of its overflow pages. */
  get leaf(): { readonly elementCount: number; readonly bytes: number; readonly overflowBytes: number } {
    const page = this.path[this.depth] as Uint8Array;
    return { elementCount: entriesOf(page), bytes: page.length, overflowBytes: overflowBytesOf(page) };
  }

  // --- the current element

  /**
   * Sets `page`, `keyFrom`, `nameFrom`, `valueFrom` and `end` to the location of the current element, so that the
   * caller can copy it without allocating views. Returns false if the element has an overflow page; only `page` and
   * `keyFrom` are then set.
   */
  locate(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    const entry = this.at[this.depth] as number;
    this.page = page;
    // Inlines `slotAt` and `bodyAt`, which would read the page header repeatedly for each element of a reply.
    const { keyBytes } = this.shape;
    const slotBytes = keyBytes + 2;
    const slot = HEADER_BYTES + entry * slotBytes;
    const bodies = HEADER_BYTES + entriesOf(page) * slotBytes;
    this.keyFrom = slot;
    const body = bodies + u16At(page, slot + keyBytes);
    const nameBytes = inlineNameBytes(page, body);
    if (nameBytes < 0) return false;
    this.nameFrom = body + 2;
    this.valueFrom = body + 2 + nameBytes;
    this.valueEnd = slot + slotBytes === bodies ? page.length : bodies + u16At(page, slot + slotBytes + keyBytes);
    return true;
  }

  /** A view of the current element's key. */
  get key(): Uint8Array {
    const page = this.path[this.depth] as Uint8Array;
    const slot = slotAt(page, this.at[this.depth] as number);
    return page.subarray(slot, slot + this.shape.keyBytes);
  }

  get name(): Uint8Array {
    try {
      return nameAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, this.pages);
    } catch (error) {
      throw this.#afterOverflowMiss(error, "suffix");
    }
  }

  get value(): Uint8Array {
    try {
      return valueAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, this.pages);
    } catch (error) {
      throw this.#afterOverflowMiss(error, "value");
    }
  }

  /** The value, in bytes that stay valid when the page is edited in place. */
  get stableValue(): Uint8Array {
    const page = this.path[this.depth] as Uint8Array;
    const entry = this.at[this.depth] as number;
    return overflowPageAt(page, entry) === 0 ? copyOf(inlineValue(page, entry)) : this.value;
  }

  /** At least the first bytes of the value (`Shape.firstBytes`). Never reads an overflow page. */
  get valueStart(): Uint8Array {
    return valueStart(this.path[this.depth] as Uint8Array, this.at[this.depth] as number);
  }

  /** The length of the value. Never reads an overflow page. */
  get valueLength(): number {
    return valueLengthAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number);
  }
}
