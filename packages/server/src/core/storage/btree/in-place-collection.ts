import { assert, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../../base/index.ts";
import { HAS_EXPIRIES, HAS_PAGES, ID_BYTES, rootNumber } from "./buffered-collection.ts";
import { abortCommand, type Pages } from "./buffered-pages.ts";
import { Cursor, INNER_BYTES, type Shape } from "./cursor.ts";
import { HeadEdit } from "./head-edit.ts";
import { planInsert, planRemove, planReplace, shouldMerge, UNDERFULL_DIVISOR } from "./leaf-edits.ts";
import { childAt, emptyPage, entriesOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";

/** Returns the count changes of the pending edit of an inner page, if the page has one. */
function countsOf(page: number, edits: readonly PageEdit[]): number[] | undefined {
  for (let i = 0; i < edits.length; i += 1) {
    const { number, counts } = edits[i] as PageEdit;
    if (number === page) return counts;
  }
  return undefined;
}

/** The store that holds the pages of all collections. */
export interface StoredPages {
  /** Charges the command for work. Returns false if it has exceeded its limits. */
  charge(bytes: number): boolean;
  /** Returns undefined, and queues the page for fetching, if the page is not in memory. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagesAhead.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /** Applies an edit to a page that `page` has returned. */
  editPage(slot: Slot, valueId: number, edit: PageEdit): void;
}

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
