import { assert, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../base/index.ts";
import { HeadEdit } from "./head-edit.ts";
import { childAt, emptyPage, entriesOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import { INNER_BYTES, type Pages, Places, type Shape } from "./places.ts";
import { areJoined, inserting, removing, replacing, SMALL_PART } from "./small-edits.ts";
import { HAS_ENDS, HAS_PAGES, ID_BYTES, rootNumber } from "./tree-value.ts";
import { missPage } from "./value-pages.ts";

/** Of an inner page that is to be changed already. */
function countsOf(page: number, edits: readonly PageEdit[]): number[] | undefined {
  for (let i = 0; i < edits.length; i += 1) {
    const { number, counts } = edits[i] as PageEdit;
    if (number === page) return counts;
  }
  return undefined;
}

/** Where the pages of all values are. */
export interface StoredPages {
  /** Undefined: not in memory; it is noted that it is needed. */
  page(slot: Slot, value: number, page: number): Uint8Array | undefined;
  /** Makes a small change of a page that was found. */
  editPage(slot: Slot, value: number, edit: PageEdit): void;
}

/**
 * A tree that is read, and changed as far as small changes go. Its root is read when somebody looks for a member: many ask for the count alone.
 */
export class StoredTree extends Places {
  #isUnread = false;
  readonly #empty: Uint8Array;

  constructor(pages: Pages, shape: Shape, number: number) {
    const empty = emptyPage(0, shape.keyBytes);
    super(pages, shape, rootNumber(number), empty, 0);
    this.#empty = empty;
  }

  /** `root` undefined: it is a page. */
  open(root: Uint8Array | undefined, count: number): void {
    this.begin(root ?? EMPTY_BYTES, count);
    this.#isUnread = root === undefined;
  }

  openEmpty(): void {
    this.open(this.#empty, 0);
  }

  /** One page has all members. */
  get isLeaf(): boolean {
    return !this.#isUnread && (this.root[0] as number) === 0;
  }

  // --- small changes of the member at the place, as `small-edits.ts` says; nothing is done before `StoredValue.changePages`

  replacing(value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    return replacing(
      this.shape,
      this.numbers[depth] as number,
      this.path[depth] as Uint8Array,
      this.at[depth] as number,
      value,
    );
  }

  /** Before the place. */
  inserting(key: Uint8Array, tail: Uint8Array, value: Uint8Array): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    return inserting(this.shape, this.numbers[depth] as number, page, this.at[depth] as number, key, tail, value);
  }

  /** Undefined also for the last one. */
  removing(): PageEdit | undefined {
    const { depth } = this;
    const page = this.path[depth] as Uint8Array;
    const number = this.numbers[depth] as number;
    const entry = this.at[depth] as number;
    const edit = removing(this.shape, number, page, entry, depth === 0);
    if (edit !== undefined || depth === 0) return edit;
    // The last page of a list that is taken from there becomes small again and again, beside a full one.
    const small = removing(this.shape, number, page, entry, true);
    return small !== undefined && this.#staysAlone(small.after) ? small : undefined;
  }

  /** Whether a leaf that becomes so small brings no pages together: `Removing` looks at the same ones. */
  #staysAlone(bytes: number): boolean {
    const above = this.depth - 1;
    for (let depth = above; depth > 0; depth -= 1)
      if ((this.path[depth] as Uint8Array).length < INNER_BYTES / SMALL_PART) return false;
    const parent = this.path[above] as Uint8Array;
    const entry = this.at[above] as number;
    const lengthOf = (at: number): number => (at === entry ? bytes : this.pageOf(childAt(parent, at)).length);
    const last = Math.min(entry + 2, entriesOf(parent) - 1);
    for (let at = Math.max(0, entry - 1); at < last; at += 1)
      if (areJoined(lengthOf(at), lengthOf(at + 1), this.shape.leafBytes)) return false;
    return true;
  }

  /** The member, which could be removed and has no value, goes to before another entry of its leaf, with another key. */
  moving(to: number, key: Uint8Array, tail: Uint8Array): PageEdit {
    return PageEdit.ofMove(this.leafNumber, this.path[this.depth] as Uint8Array, this.entry, to, key, tail);
  }

  /** What a change at the place takes, which gives the tree so many more members: of its leaf, and of the numbers above it. */
  gather(edit: PageEdit, delta: number, to: PageEdit[]): void {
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

  /** Of the place: its leaf, and the entry in it. */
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
 * A value for commands that read it, or make small changes: one object serves all values of a type, one after the other, so that they make none.
 * `TreeValue` is for those that change more.
 */
export class StoredValue implements Pages {
  readonly trees: readonly StoredTree[];
  head: Uint8Array = EMPTY_BYTES;
  /** When the next of its members ends that do so, in log time; 0: none does. */
  nextEndMs = 0;
  /** Where in `head` stands what its type adds. */
  addedAt = 0;
  /** What is about to change in the head row. */
  readonly headEdit: HeadEdit = new HeadEdit();
  /** Of pages, what is about to change. */
  readonly #edits: PageEdit[] = [];
  /** Where each tree begins in `head`. */
  readonly #starts: number[] = [0, 0];
  #id = 0;
  #slot: Slot | undefined;
  #pages: StoredPages | undefined;

  constructor(shapes: readonly Shape[]) {
    this.trees = shapes.map((shape, number) => new StoredTree(this, shape, number));
  }

  open(head: Uint8Array, pages: StoredPages, slot: Slot): void {
    const flags = head[0] as number;
    const hasPages = (flags & HAS_PAGES) !== 0;
    this.head = head;
    this.#pages = pages;
    this.#slot = slot;
    this.#id = hasPages ? u64At(head, 1) : 0;
    let at = hasPages ? 1 + ID_BYTES : 1;
    this.nextEndMs = 0;
    if ((flags & HAS_ENDS) !== 0) {
      this.nextEndMs = u64At(head, at);
      at += 8;
    }
    const { trees } = this;
    const stored = head[at] as number;
    assert(stored <= trees.length, "a value has as many trees as its type");
    at += 1;
    for (let i = 0; i < trees.length; i += 1) {
      const tree = trees[i] as StoredTree;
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
    this.addedAt = at;
  }

  /** A small change begins. */
  beginChange(): void {
    this.headEdit.begin(this.head.length);
    // Giving the array another length would leave compiled code.
    while (this.#edits.length > 0) this.#edits.pop();
  }

  /** Notes a change at the place of a tree, which then has so many more members. */
  note(number: number, edit: PageEdit, delta: number): void {
    const tree = this.trees[number] as StoredTree;
    const start = this.#starts[number] as number;
    if (tree.isLeaf) return this.headEdit.root(start, edit);
    tree.gather(edit, delta, this.#edits);
    if (delta !== 0) this.headEdit.count(start, delta);
  }

  /** What all that was noted writes, as commands pay for it. */
  get changedBytes(): number {
    let { bytes } = this.headEdit;
    for (let i = 0; i < this.#edits.length; i += 1) bytes += (this.#edits[i] as PageEdit).bytes;
    return bytes;
  }

  /** Makes the changes of pages; `headEdit` is left. */
  changePages(): void {
    const pages = this.#pages as StoredPages;
    for (let i = 0; i < this.#edits.length; i += 1)
      pages.editPage(this.#slot as Slot, this.#id, this.#edits[i] as PageEdit);
  }

  has(number: number): boolean {
    return this.#pages?.page(this.#slot as Slot, this.#id, number) !== undefined;
  }

  read(number: number): Uint8Array {
    return this.#pages?.page(this.#slot as Slot, this.#id, number) ?? missPage();
  }

  missing(): never {
    return missPage();
  }
}
