import { assert, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../../base/index.ts";
import { abortCommand } from "./abort.ts";
import { HeadEdit } from "./head-edit.ts";
import { HAS_EXPIRIES, HAS_PAGES, ID_BYTES } from "./head-row.ts";
import { InPlaceTree } from "./in-place-tree.ts";
import { entriesOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import type { Pages, StoredPages } from "./page-store.ts";
import type { Shape } from "./shape.ts";

/**
 * A collection opened for reads and small in-place edits. One instance is reused for all collections of a type, so that
 * such commands need not allocate one. Larger changes use `BufferedCollection`.
 */
export class InPlaceCollection implements Pages {
  readonly trees: readonly InPlaceTree[];
  head: Uint8Array = EMPTY_BYTES;
  /** The earliest expiry of any element, in log time, or 0 if no element has a TTL. */
  nextExpiryMs = 0;
  /** The offset of the type-specific data in `head`. */
  typeDataAt = 0;
  /** The pending change to the head row. */
  readonly headEdit: HeadEdit = new HeadEdit();
  /** The pending changes to pages. */
  readonly #edits: PageEdit[] = [];
  /** The offset of each tree in `head`. */
  readonly #starts: number[] = [0, 0];
  #id = 0;
  #slot: Slot | undefined;
  #pages: StoredPages | undefined;

  constructor(shapes: readonly Shape[]) {
    this.trees = shapes.map((shape, number) => new InPlaceTree(this, shape, number));
  }

  open(head: Uint8Array, pages: StoredPages, slot: Slot): void {
    const flags = head[0] as number;
    const hasPages = (flags & HAS_PAGES) !== 0;
    this.head = head;
    this.#pages = pages;
    this.#slot = slot;
    this.#id = hasPages ? u64At(head, 1) : 0;
    let at = hasPages ? 1 + ID_BYTES : 1;
    this.nextExpiryMs = 0;
    if ((flags & HAS_EXPIRIES) !== 0) {
      this.nextExpiryMs = u64At(head, at);
      at += 8;
    }
    const { trees } = this;
    const stored = head[at] as number;
    assert(stored <= trees.length, "a value has as many trees as its type");
    at += 1;
    for (let i = 0; i < trees.length; i += 1) {
      const tree = trees[i] as InPlaceTree;
      if (i >= stored) {
        tree.openEmpty();
        continue;
      }
      const length = u16At(head, at);
      this.#starts[i] = at;
      at += 2;
      if (length === 0) tree.open(undefined, u32At(head, at));
      else {
        const root = head.subarray(at, at + length);
        tree.open(root, entriesOf(root));
      }
      at += length === 0 ? 4 : length;
    }
    this.typeDataAt = at;
  }

  /** Starts a change by discarding all pending edits. */
  resetEdits(): void {
    this.headEdit.reset(this.head.length);
    // Setting the array's length would call from compiled code into V8's runtime.
    while (this.#edits.length > 0) this.#edits.pop();
  }

  /** Records an edit at the cursor of tree `number`. `delta` is the change in that tree's element count. */
  recordEdit(number: number, edit: PageEdit, delta: number): void {
    const tree = this.trees[number] as InPlaceTree;
    const start = this.#starts[number] as number;
    if (tree.isLeaf) return this.headEdit.editRoot(start, edit);
    tree.collectEdits(edit, delta, this.#edits);
    if (delta !== 0) this.headEdit.addToCount(start, delta);
  }

  /** The number of bytes that the pending edits write, which is charged to the command. */
  get changedBytes(): number {
    let { chargedBytes } = this.headEdit;
    for (let i = 0; i < this.#edits.length; i += 1) chargedBytes += (this.#edits[i] as PageEdit).chargedBytes;
    return chargedBytes;
  }

  /** Applies the pending page edits. The caller must apply `headEdit`. */
  applyPageEdits(): void {
    const pages = this.#pages as StoredPages;
    for (let i = 0; i < this.#edits.length; i += 1)
      pages.editPage(this.#slot as Slot, this.#id, this.#edits[i] as PageEdit);
  }

  has(number: number): boolean {
    return this.#pages?.page(this.#slot as Slot, this.#id, number) !== undefined;
  }

  read(number: number): Uint8Array {
    return this.#pages?.page(this.#slot as Slot, this.#id, number) ?? abortCommand();
  }

  peek(number: number, bytes: number): Uint8Array | undefined {
    return this.#pages?.peekPage(this.#slot as Slot, this.#id, number, bytes);
  }

  chargeCopy(bytes: number): void {
    if (this.#pages?.charge(bytes) === false) abortCommand();
  }

  missing(): never {
    return abortCommand();
  }
}
