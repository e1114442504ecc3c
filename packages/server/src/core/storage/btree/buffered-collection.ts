import { assert, ByteWriter, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../../base/index.ts";
import { BufferedPages } from "./buffered-pages.ts";
import {
  type EncodedChanges,
  FIRST_PAGE,
  HAS_EXPIRIES,
  HAS_OVERFLOW_PAGES,
  HAS_VALUE_ID,
  HAS_WRAPPED,
  ID_AND_NEXT_PAGE_BYTES,
  rootNumber,
  rootsOf,
} from "./head-row.ts";
import { entryCountOf } from "./page.ts";
import { PageCounter } from "./page-numbers.ts";
import type { PageStore } from "./page-store.ts";
import type { Shape } from "./shape.ts";
import { Tree } from "./tree.ts";

/** The buffer in which every head row is encoded. */
const out = new ByteWriter(4096);

/**
 * The trees of one collection, opened for arbitrary changes by one command: the slow path. The changes stay in memory,
 * and take effect only when the caller stores the result of `encodeChanges`.
 */
export class BufferedCollection {
  /** The value id, or 0 if the collection has never had pages. */
  readonly id: number;
  /** Reads the collection's pages, and buffers the changes to them. */
  readonly pages: BufferedPages;
  /** The earliest expiry time of a hash's fields, or 0 if no field has a TTL. */
  nextExpiryMs = 0;
  /** The type-specific data at the end of the head row. */
  typeData: Uint8Array = EMPTY_BYTES;
  readonly #store: PageStore;
  readonly #shapes: readonly Shape[];
  readonly #payload: Uint8Array;
  /** The offset of each tree's root in the head row, followed by the end offset of the last root. */
  readonly #rootOffsets: number[] = [0, 0, 0];
  readonly #storedTreeCount: number;
  /** The trees that have been opened. */
  readonly #trees: (Tree | undefined)[] = [undefined, undefined];

  /** `payload` is the head row's payload, or undefined for a new collection. `head-row.ts` has its layout. */
  constructor(shapes: readonly Shape[], payload: Uint8Array | undefined, store: PageStore, slot: Slot) {
    this.#shapes = shapes;
    this.#store = store;
    this.#payload = payload ?? EMPTY_BYTES;
    const flags = payload === undefined ? 0 : (payload[0] as number);
    const hasValueId = (flags & HAS_VALUE_ID) !== 0;
    let at = 1;
    this.id = 0;
    let nextPage = FIRST_PAGE;
    if (hasValueId) {
      this.id = u64At(this.#payload, 1);
      nextPage = u32At(this.#payload, 9);
      at += ID_AND_NEXT_PAGE_BYTES;
    }
    if ((flags & HAS_EXPIRIES) !== 0) {
      this.nextExpiryMs = u64At(this.#payload, at);
      at += 8;
    }
    const counter = new PageCounter(nextPage, (flags & HAS_WRAPPED) !== 0, this.#payload);
    this.pages = new BufferedPages(store, slot, this.id, counter, (flags & HAS_OVERFLOW_PAGES) !== 0);
    this.#storedTreeCount = payload === undefined ? 0 : (payload[at] as number);
    assert(this.#storedTreeCount <= shapes.length, "a value has as many trees as its type");
    if (payload === undefined) return;
    at += 1;
    for (let i = 0; i < this.#storedTreeCount; i += 1) {
      this.#rootOffsets[i] = at;
      // Skip the root: a 2-byte length, and then either a leaf of that length or, if it is 0, a 4-byte element count.
      at += 2 + (u16At(payload, at) || 4);
    }
    this.#rootOffsets[this.#storedTreeCount] = at;
    if (at < payload.length) this.typeData = payload.subarray(at);
  }

  get trees(): readonly Tree[] {
    return this.#shapes.map((_, treeNumber) => this.tree(treeNumber));
  }

  tree(treeNumber: number): Tree {
    let tree = this.#trees[treeNumber];
    if (tree === undefined) {
      tree = this.#open(treeNumber);
      this.#trees[treeNumber] = tree;
    }
    return tree;
  }

  #open(treeNumber: number): Tree {
    const shape = this.#shapes[treeNumber] as Shape;
    const payload = this.#payload;
    if (treeNumber >= this.#storedTreeCount) return new Tree(this.pages, shape, rootNumber(treeNumber), undefined, 0);
    const at = this.#rootOffsets[treeNumber] as number;
    const leafBytes = u16At(payload, at);
    if (leafBytes === 0)
      return new Tree(
        this.pages,
        shape,
        rootNumber(treeNumber),
        this.pages.read(rootNumber(treeNumber)),
        u32At(payload, at + 2),
      );
    const root = payload.subarray(at + 2, at + 2 + leafBytes);
    return new Tree(this.pages, shape, rootNumber(treeNumber), root, entryCountOf(root));
  }

  /** Returns the number of elements in a tree, without reading a page. */
  countOf(treeNumber: number): number {
    const tree = this.#trees[treeNumber];
    if (tree !== undefined) return tree.count;
    if (treeNumber >= this.#storedTreeCount) return 0;
    const at = this.#rootOffsets[treeNumber] as number;
    return u16At(this.#payload, at) === 0 ? u32At(this.#payload, at + 2) : this.tree(treeNumber).count;
  }

  /** True if the command has grown a tree to more than `count` elements. The collection must not be new. */
  hasGrownBeyond(count: number): boolean {
    for (let i = 0; i < this.#shapes.length; i += 1) {
      const now = this.#trees[i]?.count ?? 0;
      if (now > count && now > (rootsOf(this.#payload)[i]?.elementCount ?? 0)) return true;
    }
    return false;
  }

  #hadRootPage(treeNumber: number): boolean {
    return treeNumber < this.#storedTreeCount && u16At(this.#payload, this.#rootOffsets[treeNumber] as number) === 0;
  }

  /**
   * Encodes the new head row, and returns it with the changes to the pages: pages to write or delete (`pages`), pages
   * to edit in place (`edits`), and the roots of removed subtrees, which are garbage-collected later (`unlinked`).
   */
  encodeChanges(): EncodedChanges {
    const { pages } = this;
    for (let i = 0; i < this.#shapes.length; i += 1) {
      const tree = this.#trees[i];
      if (tree === undefined || !tree.isRootChanged) continue;
      // A root that is a leaf is stored in the head row. Any other root has its own page.
      if (!tree.isLeaf) pages.put(rootNumber(i), tree.root);
      else if (this.#hadRootPage(i)) pages.delete(rootNumber(i));
    }
    const id = this.id === 0 && pages.changes.size > 0 ? this.#store.allocateValueId() : this.id;
    // Empty trees at the end are not stored. The first tree is stored even if it is empty.
    let treeCount = this.#shapes.length;
    while (treeCount > 1 && this.countOf(treeCount - 1) === 0) treeCount -= 1;
    out.reset();
    out.u8(
      (id === 0 ? 0 : HAS_VALUE_ID) |
        (pages.hasOverflowPages ? HAS_OVERFLOW_PAGES : 0) |
        (pages.counter.hasWrapped ? HAS_WRAPPED : 0) |
        (this.nextExpiryMs === 0 ? 0 : HAS_EXPIRIES),
    );
    if (id !== 0) {
      out.u64(id);
      out.u32(pages.counter.nextNumber);
    }
    if (this.nextExpiryMs !== 0) out.u64(this.nextExpiryMs);
    out.u8(treeCount);
    for (let i = 0; i < treeCount; i += 1) this.#writeRoot(i);
    out.bytes(this.typeData);
    // If a payload spans the whole of its underlying `ArrayBuffer`, the store may keep it without copying it. But the
    // next call overwrites `out`, so a payload that fills `out` must be copied here.
    const payload = out.length === out.raw.length ? out.copy() : out.view();
    return { payload, id, pages: pages.changes, edits: pages.edits, unlinked: pages.unlinked };
  }

  #writeRoot(treeNumber: number): void {
    const tree = this.#trees[treeNumber];
    if (tree === undefined && treeNumber < this.#storedTreeCount) {
      out.bytes(this.#payload.subarray(this.#rootOffsets[treeNumber], this.#rootOffsets[treeNumber + 1]));
      return;
    }
    const { isLeaf, root, count } = tree ?? this.tree(treeNumber);
    out.u16(isLeaf ? root.length : 0);
    if (isLeaf) out.bytes(root);
    else out.u32(count);
  }
}
