import type { BufferedPages } from "./buffered-pages.ts";
import { Cursor } from "./cursor.ts";
import { addSubtreeCount, emptyPage, heightOf } from "./page.ts";
import { allocatePage } from "./page-allocator.ts";
import { PageEdit } from "./page-edit.ts";
import { INNER_BYTES, type Shape } from "./shape.ts";

/**
 * Beyond this number of pending edits, pages are copied instead, because searching the edits for each page is
 * quadratic.
 */
const EDITS_MAX = 8;

export abstract class BufferedTree extends Cursor<BufferedPages> {
  /** True if this command created the current root page, and so may modify it in place. */
  #ownsRoot = false;
  /** After `editLeavesInPlace`: the leaves that were copied for editing, each with a buffer that it can grow into. */
  #drafts: Map<number, { page: Uint8Array; readonly buffer: Uint8Array }> | undefined = undefined;

  constructor(pages: BufferedPages, shape: Shape, rootNumber: number, root: Uint8Array | undefined, count: number) {
    super(pages, shape, rootNumber, root ?? emptyPage(0, shape.keyBytes), count);
  }

  get rootChanged(): boolean {
    return this.#ownsRoot;
  }

  /** True if the tree consists of a single leaf. */
  get isLeaf(): boolean {
    return heightOf(this.root) === 0;
  }

  protected put(number: number, page: Uint8Array): void {
    if (number === this.rootNumber) {
      this.root = page;
      this.#ownsRoot = true;
      if (this.pages.edits.length > 0) this.pages.forgetEdits(number);
    } else this.pages.put(number, page);
  }

  protected limit(page: Uint8Array): number {
    return heightOf(page) === 0 ? this.shape.leafBytes : INNER_BYTES;
  }

  protected isBuffered(number: number): boolean {
    return number === this.rootNumber ? this.#ownsRoot : this.pages.isBuffered(number);
  }

  protected changeSubtreeCount(number: number, page: Uint8Array, entry: number, delta: number): void {
    if (this.isBuffered(number)) return addSubtreeCount(this.pageOf(number), entry, delta);
    for (const { number: other, counts } of this.pages.edits) {
      if (other !== number || counts === undefined) continue;
      counts.push(entry, delta);
      return;
    }
    this.edit(PageEdit.ofCount(number, page, entry, delta));
  }

  protected edit(edit: PageEdit): void {
    const { edits } = this.pages;
    edits.push(edit);
    if (edits.length > EDITS_MAX) this.pageOf(edit.number);
  }

  protected override pageOf(number: number): Uint8Array {
    if (number !== this.rootNumber) return this.pages.read(number);
    const edited = this.pages.edits.length > 0 ? this.pages.editedCopy(number, this.root) : undefined;
    if (edited !== undefined) this.put(number, edited);
    return this.root;
  }

  /** Like `edit`, for an edit that adds an entry to an inner page. Later searches must see that entry. */
  protected editEntries(edit: PageEdit): void {
    this.pages.hasNewEntries = true;
    this.edit(edit);
  }

  protected override pageForSearch(number: number): Uint8Array {
    if (this.pages.hasNewEntries) return this.pageOf(number);
    return number === this.rootNumber ? this.root : this.pages.readForSearch(number);
  }

  protected override pageAt(depth: number): Uint8Array {
    if (this.pages.edits.length > 0) this.path[depth] = this.pageOf(this.numbers[depth] as number);
    return this.path[depth] as Uint8Array;
  }

  protected editLeaf(edit: PageEdit): void {
    const { number } = edit;
    if (number === this.rootNumber || this.pages.isBuffered(number)) return this.put(number, this.#edited(edit));
    edit.copyContents();
    this.edit(edit);
  }

  /**
   * From now on a leaf is copied once, instead of for each change. The caller must not use a view of a key or value
   * after the next change, and must not pass one to a change.
   */
  editLeavesInPlace(): void {
    this.#drafts ??= new Map();
  }

  #edited(edit: PageEdit): Uint8Array {
    const { number, page, lengthAfter } = edit;
    if (this.#drafts === undefined) return edit.applyToCopy(page);
    let draft = this.#drafts.get(number);
    if (draft?.page !== page || lengthAfter > draft.buffer.length) {
      const buffer = allocatePage(Math.max(page.length, lengthAfter, this.shape.leafBytes));
      buffer.set(page);
      draft = { page: buffer, buffer };
      this.#drafts.set(number, draft);
    }
    edit.applyInPlace(draft.buffer);
    if (draft.page.length !== lengthAfter) draft.page = draft.buffer.subarray(0, lengthAfter);
    return draft.page;
  }

  /** Adds `delta` to the element count of the path's entry at this depth. */
  protected recount(depth: number, delta: number): void {
    this.changeSubtreeCount(
      this.numbers[depth] as number,
      this.path[depth] as Uint8Array,
      this.at[depth] as number,
      delta,
    );
  }
}
