import { assert, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../../base/index.ts";
import { abortCommand } from "./abort.ts";
import { HeadEdit } from "./head-edit.ts";
import { HAS_EXPIRIES, HAS_VALUE_ID, ID_AND_NEXT_PAGE_BYTES } from "./head-row.ts";
import { InPlaceTree } from "./in-place-tree.ts";
import { entryCountOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import type { EditablePageStore, Pages } from "./page-store.ts";
import type { Shape } from "./shape.ts";

/**
 * The trees of one collection, opened for reads and for small in-place edits: the fast path. One instance is reused for
 * all collections of a type, so that a command does not have to allocate one. Larger changes use `BufferedCollection`.
 *
 * The first tree holds the elements. Some types have a second tree, such as a hash's TTL tree.
 *
 * To change an element, seek it in one of `trees`, get an edit from one of that tree's `plan` methods, and pass the
 * edit to `recordEdit`. Then call `applyPageEdits`, and apply `headEdit` to the head row.
 */
export class InPlaceCollection implements Pages {
  readonly trees: readonly InPlaceTree[];
  /** The payload of the head row (`head-row.ts`). */
  head: Uint8Array = EMPTY_BYTES;
  /** The earliest expiry time of a hash's fields, or 0 if no field has a TTL. */
  nextExpiryMs = 0;
  /** The offset in `head` of the type-specific data, such as a stream's last ID. */
  typeDataAt = 0;
  /** The pending change to the head row. */
  readonly headEdit: HeadEdit = new HeadEdit();
  /** The pending changes to pages. */
  readonly #edits: PageEdit[] = [];
  /** The offset of each tree's root in `head`. */
  readonly #rootOffsets: number[] = [0, 0];
  #valueId = 0;
  #slot: Slot | undefined;
  #pages: EditablePageStore | undefined;

  /** `shapes` has one `Shape` per tree, which gives the length of the tree's sort keys and its maximum leaf size. */
  constructor(shapes: readonly Shape[]) {
    this.trees = shapes.map((shape, treeNumber) => new InPlaceTree(this, shape, treeNumber));
  }

  /**
   * Decodes a head row, without reading any page. The row consists of these parts (`head-row.ts`):
   *
   *   flags | value id and next page number (optional) | earliest field expiry (optional) | number of trees |
   *   the root of each tree | type-specific data
   */
  open(head: Uint8Array, pages: EditablePageStore, slot: Slot): void {
    const flags = head[0] as number;
    const hasValueId = (flags & HAS_VALUE_ID) !== 0;
    this.head = head;
    this.#pages = pages;
    this.#slot = slot;
    this.#valueId = hasValueId ? u64At(head, 1) : 0;
    let at = hasValueId ? 1 + ID_AND_NEXT_PAGE_BYTES : 1;
    this.nextExpiryMs = 0;
    if ((flags & HAS_EXPIRIES) !== 0) {
      this.nextExpiryMs = u64At(head, at);
      at += 8;
    }
    const { trees } = this;
    const storedTreeCount = head[at] as number;
    assert(storedTreeCount <= trees.length, "a value has as many trees as its type");
    at += 1;
    for (let i = 0; i < trees.length; i += 1) {
      const tree = trees[i] as InPlaceTree;
      if (i >= storedTreeCount) {
        tree.openEmpty();
        continue;
      }
      // Each root starts with a 2-byte length. If the whole tree is one leaf, that leaf follows. Otherwise the length
      // is 0, the root is a separate page, and the tree's 4-byte element count follows.
      const leafBytes = u16At(head, at);
      this.#rootOffsets[i] = at;
      at += 2;
      if (leafBytes === 0) tree.open(undefined, u32At(head, at));
      else {
        const root = head.subarray(at, at + leafBytes);
        tree.open(root, entryCountOf(root));
      }
      at += leafBytes === 0 ? 4 : leafBytes;
    }
    this.typeDataAt = at;
  }

  /** Drops the reference to the page store. */
  close(): void {
    this.#pages = undefined;
  }

  /** Discards all pending edits. Call it before the first `recordEdit` of a command. */
  resetEdits(): void {
    this.headEdit.reset(this.head.length);
    // This is faster than setting the length to 0, which makes compiled code call into V8's runtime.
    while (this.#edits.length > 0) this.#edits.pop();
  }

  /** Records an edit at the cursor of tree `treeNumber`. `delta` is the change in that tree's element count. */
  recordEdit(treeNumber: number, edit: PageEdit, delta: number): void {
    const tree = this.trees[treeNumber] as InPlaceTree;
    const rootOffset = this.#rootOffsets[treeNumber] as number;
    // A tree that is a single leaf is stored in the head row, so no page changes.
    if (tree.isLeaf) return this.headEdit.editRoot(rootOffset, edit);
    // This records the edit of the leaf, and the changes to the element counts in the pages above it.
    tree.collectEdits(edit, delta, this.#edits);
    if (delta !== 0) this.headEdit.addToCount(rootOffset, delta);
  }

  /** The number of bytes that the pending edits write, which is charged to the command. */
  get changedBytes(): number {
    let { chargedBytes } = this.headEdit;
    for (let i = 0; i < this.#edits.length; i += 1) chargedBytes += (this.#edits[i] as PageEdit).chargedBytes;
    return chargedBytes;
  }

  /** Applies the pending page edits. The caller must apply `headEdit`. */
  applyPageEdits(): void {
    const pages = this.#pages as EditablePageStore;
    for (let i = 0; i < this.#edits.length; i += 1)
      pages.editPage(this.#slot as Slot, this.#valueId, this.#edits[i] as PageEdit);
  }

  // --- The interface `Pages`, through which the trees read. A page that is not in memory is queued for fetching.

  has(pageNumber: number): boolean {
    return this.#pages?.page(this.#slot as Slot, this.#valueId, pageNumber) !== undefined;
  }

  read(pageNumber: number): Uint8Array {
    return this.#pages?.page(this.#slot as Slot, this.#valueId, pageNumber) ?? abortCommand();
  }

  /**
   * Returns a page, or queues it for fetching. After a cache miss, a command calls this for the further pages that it
   * will need, so that they are fetched together before it runs again (`PagePrefetcher`).
   */
  peek(pageNumber: number, bytes: number): Uint8Array | undefined {
    return this.#pages?.peekPage(this.#slot as Slot, this.#valueId, pageNumber, bytes);
  }

  onElementView(): void {
    this.#pages?.onElementView?.();
  }

  chargeCopy(bytes: number): void {
    if (this.#pages?.charge(bytes) === false) abortCommand();
  }
}
