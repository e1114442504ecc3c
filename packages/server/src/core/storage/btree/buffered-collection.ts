import { assert, ByteReader, ByteWriter, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../../base/index.ts";
import { BufferedPages, type PageStore, pagesBelow, type UnlinkedPage } from "./buffered-pages.ts";
import type { Shape } from "./cursor.ts";
import { entriesOf } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";
import { Tree } from "./tree.ts";

/**
 * The layout of a collection's head row (docs/formats/values.md):
 *
 *   u8 flags | [if it has pages: u64 id | u32 next page number] | [if elements have TTLs: u64 earliest expiry] |
 *   u8 number of trees | trees | type-specific data
 *   tree   u16 length of the root leaf | the root leaf     or, if the root is a page:     u16 0 | u32 element count
 *
 * The root of tree n is page n + 1. Trailing empty trees are omitted.
 */
export const HAS_PAGES = 1;
const HAS_OVERFLOW_PAGES = 2;
export const HAS_EXPIRIES = 4;
/**
 * No other collection in the slot has pages under this id. `BufferedCollection.save` does not write this flag: see
 * `value-id.ts`.
 */
export const HAS_UNSHARED_ID = 8;
/**
 * The collection has stored the marker page CLAIM_PAGE (see `value-id.ts`). `BufferedCollection.save` does not write this flag
 * either.
 */
export const HAS_CLAIM_PAGE = 16;
export const CLAIM_PAGE = 0;
/** The combined size of the id and the next page number. */
export const ID_BYTES = 12;
/** The first page number after those reserved for roots. */
const FIRST_PAGE = 16;

/** The result of saving a collection: its head row and the changes to its pages. */
export interface EncodedChanges {
  /** The head row. Valid until the next collection is saved. */
  readonly payload: Uint8Array;
  /** The collection's id, or 0 if it has no pages. */
  readonly id: number;
  /** New and rewritten pages. Null marks a deleted page. */
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
  /** In-place edits of pages that are not in `pages`. */
  readonly edits: readonly PageEdit[];
  readonly unlinked: readonly UnlinkedPage[];
}

export const rootNumber = (tree: number): number => tree + 1;
const out = new ByteWriter(4096);

/** A collection that a command is modifying. Changes take effect only when the caller stores the result of `save`. */
export class BufferedCollection {
  /** The collection's id, or 0 if it has no pages. */
  readonly id: number;
  readonly pages: BufferedPages;
  /** The earliest expiry of any element, in log time, or 0 if no element has a TTL. */
  nextExpiryMs = 0;
  /** The type-specific data. */
  typeData: Uint8Array = EMPTY_BYTES;
  readonly #store: PageStore;
  readonly #shapes: readonly Shape[];
  readonly #payload: Uint8Array;
  /** The offset of each tree in the head row, followed by the end offset of the last one. */
  readonly #starts: number[] = [0, 0, 0];
  readonly #storedTreeCount: number;
  /** The trees that have been opened. */
  readonly #trees: (Tree | undefined)[] = [undefined, undefined];

  /** `payload` is the head row, or undefined for a new collection. */
  constructor(shapes: readonly Shape[], payload: Uint8Array | undefined, store: PageStore, slot: Slot) {
    this.#shapes = shapes;
    this.#store = store;
    this.#payload = payload ?? EMPTY_BYTES;
    const flags = payload === undefined ? 0 : (payload[0] as number);
    const hasPages = (flags & HAS_PAGES) !== 0;
    let at = 1;
    this.id = 0;
    let next = FIRST_PAGE;
    if (hasPages) {
      this.id = u64At(this.#payload, 1);
      next = u32At(this.#payload, 9);
      at += ID_BYTES;
    }
    if ((flags & HAS_EXPIRIES) !== 0) {
      this.nextExpiryMs = u64At(this.#payload, at);
      at += 8;
    }
    this.pages = new BufferedPages(store, slot, this.id, next, (flags & HAS_OVERFLOW_PAGES) !== 0);
    this.#storedTreeCount = payload === undefined ? 0 : (payload[at] as number);
    assert(this.#storedTreeCount <= shapes.length, "a value has as many trees as its type");
    if (payload === undefined) return;
    at += 1;
    for (let i = 0; i < this.#storedTreeCount; i += 1) {
      this.#starts[i] = at;
      at += 2 + (u16At(payload, at) || 4);
    }
    this.#starts[this.#storedTreeCount] = at;
    if (at < payload.length) this.typeData = payload.subarray(at);
  }

  get trees(): readonly Tree[] {
    return this.#shapes.map((_, number) => this.tree(number));
  }

  tree(number: number): Tree {
    let tree = this.#trees[number];
    if (tree === undefined) {
      tree = this.#open(number);
      this.#trees[number] = tree;
    }
    return tree;
  }

  #open(number: number): Tree {
    const shape = this.#shapes[number] as Shape;
    const payload = this.#payload;
    if (number >= this.#storedTreeCount) return new Tree(this.pages, shape, rootNumber(number), undefined, 0);
    const at = this.#starts[number] as number;
    const length = u16At(payload, at);
    if (length === 0)
      return new Tree(
        this.pages,
        shape,
        rootNumber(number),
        this.pages.read(rootNumber(number)),
        u32At(payload, at + 2),
      );
    const root = payload.subarray(at + 2, at + 2 + length);
    return new Tree(this.pages, shape, rootNumber(number), root, entriesOf(root));
  }

  /** Returns the number of elements in a tree, without reading a page. */
  countOf(number: number): number {
    const tree = this.#trees[number];
    if (tree !== undefined) return tree.count;
    if (number >= this.#storedTreeCount) return 0;
    const at = this.#starts[number] as number;
    return u16At(this.#payload, at) === 0 ? u32At(this.#payload, at + 2) : this.tree(number).count;
  }

  #wasPage(number: number): boolean {
    return number < this.#storedTreeCount && u16At(this.#payload, this.#starts[number] as number) === 0;
  }

  /** Encodes the collection's new state. */
  encodeChanges(): EncodedChanges {
    const { pages } = this;
    for (let i = 0; i < this.#shapes.length; i += 1) {
      const tree = this.#trees[i];
      if (tree === undefined || !tree.rootChanged) continue;
      if (!tree.isLeaf) pages.put(rootNumber(i), tree.root);
      else if (this.#wasPage(i)) pages.delete(rootNumber(i));
    }
    const id = this.id === 0 && pages.changes.size > 0 ? this.#store.allocateValueId() : this.id;
    let trees = this.#shapes.length;
    while (trees > 1 && this.countOf(trees - 1) === 0) trees -= 1;
    out.reset();
    out.u8(
      (id === 0 ? 0 : HAS_PAGES) |
        (pages.hasOverflowPages ? HAS_OVERFLOW_PAGES : 0) |
        (this.nextExpiryMs === 0 ? 0 : HAS_EXPIRIES),
    );
    if (id !== 0) {
      out.u64(id);
      out.u32(pages.nextNumber);
    }
    if (this.nextExpiryMs !== 0) out.u64(this.nextExpiryMs);
    out.u8(trees);
    for (let i = 0; i < trees; i += 1) this.#writeTree(i);
    out.bytes(this.typeData);
    // Copy a payload that fills `out` exactly: a view of an entire buffer would be assumed to own it, and be kept
    // without a copy.
    const payload = out.length === out.raw.length ? out.copy() : out.view();
    return { payload, id, pages: pages.changes, edits: pages.edits, unlinked: pages.unlinked };
  }

  #writeTree(number: number): void {
    const tree = this.#trees[number];
    if (tree === undefined && number < this.#storedTreeCount) {
      out.bytes(this.#payload.subarray(this.#starts[number], this.#starts[number + 1]));
      return;
    }
    const { isLeaf, root, count } = tree ?? this.tree(number);
    out.u16(isLeaf ? root.length : 0);
    if (isLeaf) out.bytes(root);
    else out.u32(count);
  }
}

/** Returns the collection id in a head row, or 0 if the collection has no pages. */
export const idOf = (payload: Uint8Array): number =>
  ((payload[0] as number) & HAS_PAGES) === 0 ? 0 : u64At(payload, 1);

/** Returns the earliest element expiry in a head row, or 0 if no element has a TTL. */
export function nextExpiryOf(payload: Uint8Array): number {
  const flags = payload[0] as number;
  if ((flags & HAS_EXPIRIES) === 0) return 0;
  return u64At(payload, (flags & HAS_PAGES) === 0 ? 1 : 1 + ID_BYTES);
}

/** Returns a copy of the head row with another collection id. */
export function withId(payload: Uint8Array, id: number): Uint8Array {
  // The payload may be a view of `out`, so it is copied first.
  const copy = payload.slice();
  out.reset();
  out.u64(id);
  copy.set(out.view(), 1);
  return copy;
}

/** The root of one of a collection's trees. */
export interface Root {
  readonly page: number;
  /** The root itself, if it is stored inline in the head row. */
  readonly leaf: Uint8Array | undefined;
  readonly elementCount: number;
}

export function rootsOf(payload: Uint8Array): Root[] {
  const input = new ByteReader(payload);
  const flags = input.u8();
  if ((flags & HAS_PAGES) !== 0) input.take(ID_BYTES);
  if ((flags & HAS_EXPIRIES) !== 0) input.u64();
  const roots: Root[] = [];
  for (let i = 0, trees = input.u8(); i < trees; i += 1) {
    const length = input.u16();
    const leaf = length === 0 ? undefined : input.take(length);
    roots.push({ page: rootNumber(i), leaf, elementCount: leaf === undefined ? input.u32() : entriesOf(leaf) });
  }
  return roots;
}

/** Returns a copy of the head row in which the next page number is at least `next`. The row must have an id. */
export function withNextPage(payload: Uint8Array, next: number): Uint8Array {
  const copy = payload.slice();
  new DataView(copy.buffer).setUint32(9, Math.max(next, u32At(payload, 9)), true);
  return copy;
}

export const hasClaimPage = (payload: Uint8Array): boolean => ((payload[0] as number) & HAS_CLAIM_PAGE) !== 0;

/** Returns the pages that a head row references directly. All other pages of the collection are reachable from them. */
export function topPagesOf(payload: Uint8Array): UnlinkedPage[] {
  const flags = payload[0] as number;
  if ((flags & HAS_PAGES) === 0) return [];
  // Garbage collection deletes the first page of this list last, so the id stays claimed until all other pages are
  // gone.
  const pages: UnlinkedPage[] = hasClaimPage(payload)
    ? [{ page: CLAIM_PAGE, mayHaveLinks: false, hasOverflowPages: false }]
    : [];
  for (const { page, leaf } of rootsOf(payload)) {
    if (leaf === undefined)
      pages.push({ page, mayHaveLinks: true, hasOverflowPages: (flags & HAS_OVERFLOW_PAGES) !== 0 });
    else pages.push(...pagesBelow(leaf, false));
  }
  return pages;
}
