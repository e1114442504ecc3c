import { EMPTY_BYTES, u16At } from "../base/index.ts";
import {
  belowAt,
  bodyAt,
  childAt,
  compareHere,
  type EntryShape,
  entriesOf,
  HEAD_BYTES,
  levelOf,
  membersBefore,
  restBytesOf,
  restPageAt,
  slotAt,
  slotBytesOf,
  tailAt,
  tailBytesHere,
  valueAt,
  valueHere,
  valueLengthAt,
  valueStart,
} from "./page.ts";
import { copyOf } from "./room.ts";

/** What finding members takes of a value's pages. */
export interface Pages {
  /** Whether it is in memory; else it is noted as needed. */
  has(number: number): boolean;
  /** Ends the command if it is not in memory. */
  read(number: number): Uint8Array;
  missing(): never;
}

/** Part of what entries mean: replicas must agree on which pages a command touches. */
export interface Shape extends EntryShape {
  /** The largest leaf. */
  readonly leafBytes: number;
}

/** The largest inner page. */
export const INNER_BYTES = 4096;

const LEAVES_AHEAD_MIN = 4;

/**
 * Finds members in a tree. `seek` and `seekAt` go to a place; what follows is about that place, until something is changed.
 */
export abstract class Places<From extends Pages = Pages> {
  protected readonly pages: From;
  protected readonly shape: Shape;
  /** The root keeps its number for ever. While it is a leaf it stands in the value's head row. */
  protected readonly rootNumber: number;
  root: Uint8Array;
  count: number;
  /** The way from the root to the place: pages' numbers, pages, and entries in them. */
  protected readonly numbers: number[] = [0, 0, 0, 0];
  protected readonly path: Uint8Array[] = [EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES, EMPTY_BYTES];
  protected readonly at: number[] = [0, 0, 0, 0];
  protected depth = 0;
  /** The last `seek` found an equal member. */
  found = false;
  /** See `locate`. */
  page: Uint8Array = EMPTY_BYTES;
  keyFrom = 0;
  tailFrom = 0;
  valueFrom = 0;
  end = 0;
  /** That `next`, `previous` and `follow` have come to. */
  #leaves = 0;
  /** `follow` goes to another leaf. */
  #isAhead = false;

  constructor(pages: From, shape: Shape, rootNumber: number, root: Uint8Array, count: number) {
    this.pages = pages;
    this.shape = shape;
    this.rootNumber = rootNumber;
    this.root = root;
    this.count = count;
  }

  /** Begins with another tree of the same shape. */
  protected begin(root: Uint8Array, count: number): void {
    this.root = root;
    this.count = count;
    this.#leaves = 0;
  }

  protected pageOf(number: number): Uint8Array {
    return number === this.rootNumber ? this.root : this.pages.read(number);
  }

  /** The same for who does not look at the numbers of members below: they may be older. */
  protected searched(number: number): Uint8Array {
    return this.pageOf(number);
  }

  /** The page on the way to the place, with numbers of members below that were changed since. */
  protected pageAt(depth: number): Uint8Array {
    return this.path[depth] as Uint8Array;
  }

  /** How an entry compares with a member: below 0, 0 or above. */
  protected compare(page: Uint8Array, entry: number, key: Uint8Array, tail: Uint8Array): number {
    const slot = slotAt(page, entry);
    for (let i = 0; i < this.shape.keyBytes; i += 1) {
      const difference = (page[slot + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return this.#compareTail(page, entry, tail);
  }

  /** How the key of the member at the place compares with another one. */
  compareKey(key: Uint8Array): number {
    const page = this.path[this.depth] as Uint8Array;
    const slot = slotAt(page, this.at[this.depth] as number);
    for (let i = 0; i < key.length; i += 1) {
      const difference = (page[slot + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** How the member at the place compares with the one at the place of another tree with the same keys. */
  compareWith(other: Places): number {
    return this.#compareWith(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, other);
  }

  #compareWith(page: Uint8Array, entry: number, other: Places): number {
    const otherPage = other.path[other.depth] as Uint8Array;
    const slot = slotAt(page, entry);
    const otherSlot = slotAt(otherPage, other.at[other.depth] as number);
    for (let i = 0; i < this.shape.keyBytes; i += 1) {
      const difference = (page[slot + i] as number) - (otherPage[otherSlot + i] as number);
      if (difference !== 0) return difference;
    }
    return this.#compareTail(page, entry, other.tail);
  }

  /** The first entry not below the member; `found` says whether it is equal. */
  protected lower(page: Uint8Array, key: Uint8Array, tail: Uint8Array): number {
    const { keyBytes } = this.shape;
    const slotBytes = slotBytesOf(page);
    let low = 0;
    let high = entriesOf(page);
    this.found = false;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const slot = HEAD_BYTES + middle * slotBytes;
      let order = 0;
      for (let i = 0; i < keyBytes && order === 0; i += 1) order = (page[slot + i] as number) - (key[i] as number);
      if (order === 0) order = this.#compareTail(page, middle, tail);
      if (order === 0) {
        this.found = true;
        return middle;
      }
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #compareTail(page: Uint8Array, entry: number, tail: Uint8Array): number {
    const order = compareHere(page, bodyAt(page, entry), tail);
    if (order !== undefined) return order;
    const whole = tailAt(page, entry, this.pages);
    const common = Math.min(whole.length, tail.length);
    for (let i = 0; i < common; i += 1) {
      const difference = (whole[i] as number) - (tail[i] as number);
      if (difference !== 0) return difference;
    }
    return whole.length - tail.length;
  }

  /** Goes to the first member not below the key; true if it is equal. */
  seek(key: Uint8Array, tail: Uint8Array): boolean {
    let number = this.rootNumber;
    for (let depth = 0; ; depth += 1) {
      const page = this.searched(number);
      let entry = this.lower(page, key, tail);
      const isLeaf = levelOf(page) === 0;
      if (!isLeaf && !this.found && entry > 0) entry -= 1;
      this.#enter(depth, number, page, entry);
      if (isLeaf) return this.found;
      number = childAt(page, entry);
      if (this.#isAhead && !this.#isThere(number)) this.#missAhead(depth, 1);
    }
  }

  /**
   * Goes on to the first member that is not below the one where another tree stands, which has the same keys; true if it is equal.
   * Nothing may have changed since the last place.
   */
  follow(other: Places): boolean {
    const leaf = this.path[this.depth];
    const entries = leaf === undefined ? 0 : entriesOf(leaf);
    if (leaf === undefined || entries === 0 || this.#compareWith(leaf, entries - 1, other) < 0) {
      this.#leaves += 1;
      this.#isAhead = true;
      this.seek(other.key, other.tail);
      this.#isAhead = false;
      return this.found;
    }
    let entry = this.at[this.depth] as number;
    let order = this.#compareWith(leaf, entry, other);
    for (; order < 0; order = this.#compareWith(leaf, entry, other)) entry += 1;
    this.at[this.depth] = entry;
    return order === 0;
  }

  /** In a tree of one page: goes to the member with this tail, whatever its key; false: there is none. */
  seekTail(tail: Uint8Array): boolean {
    const { root } = this;
    const entries = entriesOf(root);
    let entry = 0;
    while (entry < entries && !this.#hasTail(root, entry, tail)) entry += 1;
    this.#enter(0, this.rootNumber, root, entry);
    return entry < entries;
  }

  /** Members often begin alike, so they are compared from their ends. */
  #hasTail(page: Uint8Array, entry: number, tail: Uint8Array): boolean {
    const body = bodyAt(page, entry);
    const length = tailBytesHere(page, body);
    if (length < 0) return this.#compareTail(page, entry, tail) === 0;
    if (length !== tail.length) return false;
    for (let i = length - 1; i >= 0; i -= 1) if (page[body + 2 + i] !== tail[i]) return false;
    return true;
  }

  /** Goes to the member at an index, or behind the last one: then it is false. */
  seekAt(index: number): boolean {
    let left = index;
    let number = this.rootNumber;
    let members = this.count;
    for (let depth = 0; ; depth += 1) {
      const page = this.pageOf(number);
      if (levelOf(page) === 0) {
        this.#enter(depth, number, page, left);
        return left < entriesOf(page);
      }
      // From the nearer end: lists and streams are read at both.
      let entry = 0;
      if (left < members / 2) {
        for (let below = belowAt(page, 0); left >= below; below = belowAt(page, entry)) {
          left -= below;
          entry += 1;
        }
      } else {
        entry = entriesOf(page) - 1;
        let first = members - belowAt(page, entry);
        for (; first > left; first -= belowAt(page, entry)) entry -= 1;
        left -= first;
      }
      members = belowAt(page, entry);
      this.#enter(depth, number, page, entry);
      number = childAt(page, entry);
    }
  }

  #enter(depth: number, number: number, page: Uint8Array, entry: number): void {
    this.numbers[depth] = number;
    this.path[depth] = page;
    this.at[depth] = entry;
    this.depth = depth;
  }

  /** The index of the place. */
  rank(): number {
    let sum = this.at[this.depth] as number;
    for (let depth = 0; depth < this.depth; depth += 1)
      sum += membersBefore(this.pageAt(depth), this.at[depth] as number);
    return sum;
  }

  /** Goes to the last member that is below the key, or equal to it; false: there is none. */
  seekLast(key: Uint8Array, tail: Uint8Array): boolean {
    return this.seek(key, tail) || this.previous();
  }

  /** Whether there is a member at the place; behind the last one of a leaf it goes to the next leaf first. */
  settle(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    return (this.at[this.depth] as number) < entriesOf(page) || this.#toLeaf(1);
  }

  /** Goes to the next member; false: there is none. */
  next(): boolean {
    const entry = (this.at[this.depth] as number) + 1;
    this.at[this.depth] = entry;
    return entry < entriesOf(this.path[this.depth] as Uint8Array) || this.#toLeaf(1);
  }

  /** Goes so many members on; false: there are not so many. */
  skip(members: number): boolean {
    const entry = (this.at[this.depth] as number) + members;
    if (entry >= entriesOf(this.path[this.depth] as Uint8Array)) return this.seekAt(this.rank() + members);
    this.at[this.depth] = entry;
    return true;
  }

  /** Goes to the member before; false: there is none. */
  previous(): boolean {
    const entry = (this.at[this.depth] as number) - 1;
    if (entry < 0) return this.#toLeaf(-1);
    this.at[this.depth] = entry;
    return true;
  }

  /** Goes to the first member of the next leaf, or to the last one of the leaf before. */
  #toLeaf(step: 1 | -1): boolean {
    let depth = this.depth - 1;
    for (; depth >= 0; depth -= 1) {
      const entry = (this.at[depth] as number) + step;
      if (entry >= 0 && entry < entriesOf(this.path[depth] as Uint8Array)) break;
    }
    if (depth < 0) return false;
    this.at[depth] = (this.at[depth] as number) + step;
    for (const leaf = this.depth; depth < leaf; depth += 1) {
      const number = childAt(this.path[depth] as Uint8Array, this.at[depth] as number);
      if (!this.#isThere(number)) this.#missAhead(depth, step);
      const page = this.pageOf(number);
      this.#enter(depth + 1, number, page, step > 0 ? 0 : entriesOf(page) - 1);
    }
    this.#leaves += 1;
    return true;
  }

  #isThere(number: number): boolean {
    return number === this.rootNumber || this.pages.has(number);
  }

  /**
   * Who walks from leaf to leaf wants those behind this one, too: as many as it has walked over are fetched with it, wherever they
   * hang. A fresh start for each, or for each page above them, would take quadratic time.
   */
  #missAhead(depth: number, step: 1 | -1): never {
    let left = Math.max(LEAVES_AHEAD_MIN, this.#leaves);
    for (let above = depth; above >= 0 && left > 0; above -= 1)
      left = this.#lookBelow(this.path[above] as Uint8Array, (this.at[above] as number) + step, step, left);
    return this.pages.missing();
  }

  /** Looks for so many pages below an inner one, from an entry on, and answers how many of them it has not. */
  #lookBelow(page: Uint8Array, from: number, step: 1 | -1, pages: number): number {
    const entries = entriesOf(page);
    let left = pages;
    for (let i = from; left > 0 && i >= 0 && i < entries; i += step) {
      const number = childAt(page, i);
      const isThere = this.pages.has(number);
      if (!isThere || levelOf(page) === 1) left -= 1;
      else {
        const child = this.pages.read(number);
        left = this.#lookBelow(child, step > 0 ? 0 : entriesOf(child) - 1, step, left);
      }
    }
    return left;
  }

  /** The leaf at the place: how many members it has, its bytes, and those that long members have in pages of their own. */
  get leaf(): { readonly members: number; readonly bytes: number; readonly restBytes: number } {
    const page = this.path[this.depth] as Uint8Array;
    return { members: entriesOf(page), bytes: page.length, restBytes: restBytesOf(page) };
  }

  // --- the member at the place

  /**
   * Says where in `page` the member's key, tail and value stand, for who copies them from there: `keyFrom`, `tailFrom`, `valueFrom` and
   * `end`. False: tail and value are long, and have their rest in another page.
   */
  locate(): boolean {
    const page = this.path[this.depth] as Uint8Array;
    const entry = this.at[this.depth] as number;
    this.page = page;
    // As `slotAt` and `bodyAt`, which would read the page's head again and again for each member of a reply.
    const { keyBytes } = this.shape;
    const slotBytes = keyBytes + 2;
    const slot = HEAD_BYTES + entry * slotBytes;
    const bodies = HEAD_BYTES + entriesOf(page) * slotBytes;
    this.keyFrom = slot;
    const body = bodies + u16At(page, slot + keyBytes);
    const tailBytes = tailBytesHere(page, body);
    if (tailBytes < 0) return false;
    this.tailFrom = body + 2;
    this.valueFrom = body + 2 + tailBytes;
    this.end = slot + slotBytes === bodies ? page.length : bodies + u16At(page, slot + slotBytes + keyBytes);
    return true;
  }

  /** A view of its key. */
  get key(): Uint8Array {
    const page = this.path[this.depth] as Uint8Array;
    const slot = slotAt(page, this.at[this.depth] as number);
    return page.subarray(slot, slot + this.shape.keyBytes);
  }

  get tail(): Uint8Array {
    return tailAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, this.pages);
  }

  get value(): Uint8Array {
    return valueAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number, this.pages);
  }

  /** The value for who keeps it while the page changes where it stands. */
  get valueToKeep(): Uint8Array {
    const page = this.path[this.depth] as Uint8Array;
    const entry = this.at[this.depth] as number;
    return restPageAt(page, entry) === 0 ? copyOf(valueHere(page, entry)) : this.value;
  }

  /** At least its first bytes (`Shape.firstBytes`). Known without the pages of long members. */
  get valueStart(): Uint8Array {
    return valueStart(this.path[this.depth] as Uint8Array, this.at[this.depth] as number);
  }

  /** The same of its length. */
  get valueLength(): number {
    return valueLengthAt(this.path[this.depth] as Uint8Array, this.at[this.depth] as number);
  }
}
