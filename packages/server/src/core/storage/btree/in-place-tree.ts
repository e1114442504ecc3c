import { EMPTY_BYTES } from "../../base/index.ts";
import { Cursor } from "./cursor.ts";
import { rootNumber } from "./head-row.ts";
import { planInsert, planRemove, planReplace } from "./leaf-edits.ts";
import { childAt, emptyPage, entriesOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import type { Pages } from "./page-store.ts";
import { INNER_BYTES, type Shape, shouldMerge, UNDERFULL_DIVISOR } from "./shape.ts";

/**
 * A tree for reads and small in-place edits. A root page is read lazily, because many commands need only the element
 * count.
 */
export class InPlaceTree extends Cursor {
  #isUnread = false;
  readonly #empty: Uint8Array;

  constructor(pages: Pages, shape: Shape, number: number) {
    const empty = emptyPage(0, shape.keyBytes);
    super(pages, shape, rootNumber(number), empty, 0);
    this.#empty = empty;
  }

  /** `root` is undefined if the root is a separate page. */
  open(root: Uint8Array | undefined, count: number): void {
    this.reset(root ?? EMPTY_BYTES, count);
    this.#isUnread = root === undefined;
  }

  openEmpty(): void {
    this.open(this.#empty, 0);
  }

  /** True if the tree consists of a single leaf. */
  get isLeaf(): boolean {
    return !this.#isUnread && (this.root[0] as number) === 0;
  }

  // --- edits at the cursor (see `leaf-edits.ts`), which take effect only with `InPlaceCollection.applyPageEdits`

  planReplace(value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    return planReplace(
      this.shape,
      this.numbers[depth] as number,
      this.path[depth] as Uint8Array,
      this.at[depth] as number,
      value,
    );
  }

  /** Builds an edit that inserts before the current position. */
  planInsert(key: Uint8Array, name: Uint8Array, value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    return planInsert(this.shape, this.numbers[depth] as number, page, this.at[depth] as number, key, name, value);
  }

  /** Builds an edit that removes the current element. Also returns undefined for the last element of a leaf. */
  planRemove(): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    const number = this.numbers[depth] as number;
    const entry = this.at[depth] as number;
    const edit = planRemove(this.shape, number, page, entry, depth === 0);
    if (edit !== undefined || depth === 0) return edit;
    // Popping from a list keeps making its end leaf underfull next to a full one. No merge follows, so an edit is
    // enough.
    const small = planRemove(this.shape, number, page, entry, true);
    return small !== undefined && this.#avoidsMerge(small.lengthAfter) ? small : undefined;
  }

  /** True if shrinking the leaf to `bytes` causes no merge. Checks the same siblings as the general removal code. */
  #avoidsMerge(bytes: number): boolean {
    const above = this.depth - 1;
    for (let depth = above; depth > 0; depth -= 1)
      if ((this.path[depth] as Uint8Array).length < INNER_BYTES / UNDERFULL_DIVISOR) return false;
    const parent = this.path[above] as Uint8Array;
    const entry = this.at[above] as number;
    const lengthOf = (at: number): number => (at === entry ? bytes : this.pageOf(childAt(parent, at)).length);
    const last = Math.min(entry + 2, entriesOf(parent) - 1);
    for (let at = Math.max(0, entry - 1); at < last; at += 1)
      if (shouldMerge(lengthOf(at), lengthOf(at + 1), this.shape.leafBytes)) return false;
    return true;
  }

  /**
   * Builds an edit that gives the current element a new key and moves it before entry `to` of its leaf. The element
   * must be removable in place and have no value.
   */
  planMove(to: number, key: Uint8Array, name: Uint8Array): PageEdit {
    return PageEdit.ofMove(this.leafNumber, this.path[this.depth] as Uint8Array, this.entry, to, key, name);
  }

  /**
   * Appends to `to` the leaf edit and the count edits of the pages above it. `delta` is the change in the element
   * count.
   */
  collectEdits(edit: PageEdit, delta: number, to: PageEdit[]): void {
    to.push(edit);
    if (delta === 0) return;
    for (let above = this.depth - 1; above >= 0; above -= 1) {
      const number = this.numbers[above] as number;
      const entry = this.at[above] as number;
      const counts = countsOf(number, to);
      if (counts === undefined) to.push(PageEdit.ofCount(number, this.path[above] as Uint8Array, entry, delta));
      else counts.push(entry, delta);
    }
  }

  /** The page number of the current leaf. */
  get leafNumber(): number {
    return this.numbers[this.depth] as number;
  }

  get entry(): number {
    return this.at[this.depth] as number;
  }

  protected override pageOf(number: number): Uint8Array {
    if (number !== this.rootNumber) return this.pages.read(number);
    if (this.#isUnread) {
      this.root = this.pages.read(number);
      this.#isUnread = false;
    }
    return this.root;
  }
}

/** Returns the count changes of the pending edit of an inner page, if the page has one. */
function countsOf(page: number, edits: readonly PageEdit[]): number[] | undefined {
  for (let i = 0; i < edits.length; i += 1) {
    const { number, counts } = edits[i] as PageEdit;
    if (number === page) return counts;
  }
  return undefined;
}
