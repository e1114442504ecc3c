import { EMPTY_BYTES } from "../../base/index.ts";
import { Cursor } from "./cursor.ts";
import { rootNumber } from "./head-row.ts";
import { planInsert, planRemove, planReplace } from "./leaf-edits.ts";
import { childAt, emptyPage, entryCountOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import type { Pages } from "./page-store.ts";
import { INNER_PAGE_BYTES, type Shape, shouldMerge, UNDERFULL_DIVISOR } from "./shape.ts";

/**
 * One tree of an `InPlaceCollection`: a cursor that can also plan small edits. A root that is a separate page is read
 * only when it is needed, because many commands need only the element count.
 */
export class InPlaceTree extends Cursor {
  #isRootUnread = false;
  readonly #empty: Uint8Array;

  constructor(pages: Pages, shape: Shape, number: number) {
    const empty = emptyPage(0, shape.keyBytes);
    super(pages, shape, rootNumber(number), empty, 0);
    this.#empty = empty;
  }

  /** `root` is the leaf in the head row, or undefined if the root is a separate page. */
  open(root: Uint8Array | undefined, count: number): void {
    this.reset(root ?? EMPTY_BYTES, count);
    this.#isRootUnread = root === undefined;
  }

  openEmpty(): void {
    this.open(this.#empty, 0);
  }

  /** True if the tree consists of a single leaf. */
  get isLeaf(): boolean {
    return !this.#isRootUnread && (this.root[0] as number) === 0;
  }

  // The `plan` methods build an edit at the cursor and change nothing. They return undefined if the change needs the
  // slow path (see `leaf-edits.ts`).

  /** Plans to replace the value of the current element. */
  planReplace(value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    return planReplace(
      this.shape,
      this.pathNumbers[depth] as number,
      this.path[depth] as Uint8Array,
      this.pathEntries[depth] as number,
      value,
    );
  }

  /** Plans to insert an element before the current position. */
  planInsert(key: Uint8Array, name: Uint8Array, value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    return planInsert(
      this.shape,
      this.pathNumbers[depth] as number,
      page,
      this.pathEntries[depth] as number,
      key,
      name,
      value,
    );
  }

  /** Plans to remove the current element. The only element of a leaf cannot be removed in place. */
  planRemove(): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    const number = this.pathNumbers[depth] as number;
    const entry = this.pathEntries[depth] as number;
    const edit = planRemove(this.shape, number, page, entry, depth === 0);
    if (edit !== undefined || depth === 0) return edit;
    // The edit may have been refused only because the leaf would become underfull. That is allowed if no merge would
    // follow, which is common in a list: pops shrink the first or last leaf, while its sibling is full.
    const underfull = planRemove(this.shape, number, page, entry, true);
    return underfull !== undefined && this.#avoidsMerge(underfull.lengthAfter) ? underfull : undefined;
  }

  /**
   * True if the slow path would merge no pages after shrinking the leaf to `bytes`. It checks the same siblings as
   * `removal.ts`.
   */
  #avoidsMerge(bytes: number): boolean {
    const parentDepth = this.depth - 1;
    for (let depth = parentDepth; depth > 0; depth -= 1)
      if ((this.path[depth] as Uint8Array).length < INNER_PAGE_BYTES / UNDERFULL_DIVISOR) return false;
    const parent = this.path[parentDepth] as Uint8Array;
    const entry = this.pathEntries[parentDepth] as number;
    const lengthOf = (at: number): number => (at === entry ? bytes : this.pageOf(childAt(parent, at)).length);
    const last = Math.min(entry + 2, entryCountOf(parent) - 1);
    for (let at = Math.max(0, entry - 1); at < last; at += 1)
      if (shouldMerge(lengthOf(at), lengthOf(at + 1), this.shape.leafBytes)) return false;
    return true;
  }

  /**
   * Plans to give the current element a new key, and to move it before entry `to` of its leaf. The element must have no
   * value, and `planRemove` must have succeeded for it.
   */
  planMove(to: number, key: Uint8Array, name: Uint8Array): PageEdit {
    return PageEdit.ofMove(this.leafNumber, this.path[this.depth] as Uint8Array, this.entry, to, key, name);
  }

  /**
   * Appends an edit of the current leaf to `to`. If the edit changes the number of elements by `delta`, this also
   * appends the edits that correct the counts in the inner pages above the leaf.
   */
  collectEdits(edit: PageEdit, delta: number, to: PageEdit[]): void {
    to.push(edit);
    if (delta === 0) return;
    for (let depth = this.depth - 1; depth >= 0; depth -= 1) {
      const number = this.pathNumbers[depth] as number;
      const entry = this.pathEntries[depth] as number;
      const counts = pendingCountsOf(number, to);
      if (counts === undefined) to.push(PageEdit.ofCount(number, this.path[depth] as Uint8Array, entry, delta));
      else counts.push(entry, delta);
    }
  }

  /** The page number of the current leaf. */
  get leafNumber(): number {
    return this.pathNumbers[this.depth] as number;
  }

  protected override pageOf(number: number): Uint8Array {
    if (number !== this.rootNumber) return this.pages.read(number);
    if (this.#isRootUnread) {
      this.root = this.pages.read(number);
      this.#isRootUnread = false;
    }
    return this.root;
  }
}

/** Returns the count changes of the pending edit of an inner page, if the page has one. */
function pendingCountsOf(page: number, edits: readonly PageEdit[]): number[] | undefined {
  for (let i = 0; i < edits.length; i += 1) {
    const { number, counts } = edits[i] as PageEdit;
    if (number === page) return counts;
  }
  return undefined;
}
