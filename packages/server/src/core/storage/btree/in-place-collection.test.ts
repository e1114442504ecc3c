import { expect, test } from "vitest";
import { latin1, slot } from "../../base/index.ts";
import {
  BufferedCollection,
  CommandAborted,
  type EditablePageStore,
  InPlaceCollection,
  type InPlaceTree,
  NO_STORE,
  type PageEdit,
  type Tree,
} from "./index.ts";

const NONE = new Uint8Array(0);
const SLOT = slot(7);
/** The second tree has few elements, and so no pages. */
const SHAPES = [
  { keyBytes: 2, leafBytes: 256 },
  { keyBytes: 0, leafBytes: 256 },
];

const NO_PAGES: EditablePageStore = { ...NO_STORE, editPage: () => undefined };

const keyOf = (number: number): Uint8Array => Uint8Array.of(number >>> 8, number);

/** Elements with even keys, up to twice their count. Every tenth element needs an overflow page. */
function valueWith(members: number): {
  readonly head: Uint8Array;
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
} {
  const value = new BufferedCollection(SHAPES, undefined, { ...NO_STORE, allocateValueId: () => 5 }, SLOT);
  const [tree, other] = value.trees as [Tree, Tree];
  for (let at = 0; at < members; at += 1) {
    tree.seekAt(at);
    tree.insert(keyOf(2 * at), Uint8Array.of(at), new Uint8Array(at % 10 === 0 ? 200 : 20).fill(at));
  }
  other.seekAt(0);
  other.insert(NONE, NONE, Uint8Array.of(1, 2, 3));
  value.typeData = Uint8Array.of(9);
  const { payload, pages } = value.encodeChanges();
  return { head: payload.slice(), pages };
}

test.each([1, 7, 3_000])("a read-only tree finds all %i elements", (members) => {
  const { head, pages } = valueWith(members);
  const read: number[] = [];
  const page = (_: unknown, value: number, number: number): Uint8Array => {
    expect(value).toBe(5);
    read.push(number);
    return pages.get(number) as Uint8Array;
  };
  const stored = new InPlaceCollection(SHAPES);
  // The instance was used for another collection before.
  stored.open(valueWith(20).head, NO_PAGES, SLOT);
  stored.open(head, { ...NO_PAGES, page }, SLOT);
  const [tree, other] = stored.trees as [InPlaceTree, InPlaceTree];
  expect([tree.count, other.count, other.isLeaf, head[stored.typeDataAt]]).toEqual([members, 1, true, 9]);
  expect(read, "a count takes no page").toEqual([]);
  for (let at = 0; at < members; at += members > 100 ? 7 : 1) {
    expect(tree.seekAt(at)).toBe(true);
    expect([tree.rank(), tree.key, tree.value[0]]).toEqual([at, keyOf(2 * at), at & 0xff]);
    expect(tree.compareKey(keyOf(2 * at + 1))).toBeLessThan(0);
    const isHere = tree.locate();
    if (isHere) expect(tree.page.subarray(tree.valueFrom, tree.valueEnd)).toEqual(tree.value);
    expect(isHere).toBe(at % 10 > 0);
    expect(tree.seekLast(keyOf(2 * at + 1), NONE) && tree.rank()).toBe(at);
    expect(tree.seek(keyOf(2 * at), Uint8Array.of(at))).toBe(true);
  }
  expect(tree.seekAt(members)).toBe(false);
  expect(tree.seekLast(keyOf(0), NONE)).toBe(false);
  expect(other.seekAt(0) && other.value).toEqual(Uint8Array.of(1, 2, 3));
});

test("a page that is not in memory aborts the command", () => {
  const stored = new InPlaceCollection(SHAPES);
  stored.open(valueWith(3_000).head, NO_PAGES, SLOT);
  expect(() => stored.trees[0]?.seekAt(0)).toThrow(CommandAborted);
});

/** A collection with its pages, which can be changed through either code path. */
class Kept {
  head: Uint8Array;
  readonly pages: Map<number, Uint8Array | null>;
  readonly #stored = new InPlaceCollection(SHAPES);
  small = 0;

  constructor(members: number) {
    const { head, pages } = valueWith(members);
    this.head = head;
    this.pages = new Map(pages);
  }

  /** The complete stored state. */
  get text(): string {
    const pages = [...this.pages].sort(([a], [b]) => a - b);
    return pages.reduce((text, [number, page]) => `${text} ${number}:${page && latin1(page)}`, latin1(this.head));
  }

  page(number: number): Uint8Array {
    return this.pages.get(number) as Uint8Array;
  }

  edit(edit: PageEdit): void {
    this.pages.set(edit.number, edit.applyToCopy(this.page(edit.number)));
  }

  removeLong(at: number): void {
    const store = {
      ...NO_STORE,
      page: (_: unknown, __: number, number: number) => this.page(number),
      allocateValueId: () => 5,
    };
    const value = new BufferedCollection(SHAPES, this.head, store, SLOT);
    const tree = value.tree(0);
    tree.seekAt(at);
    tree.remove();
    const { payload, pages, edits } = value.encodeChanges();
    for (const [number, page] of pages) this.pages.set(number, page?.slice() ?? null);
    for (const edit of edits) this.edit(edit);
    this.head = payload.slice();
  }

  /** Uses an in-place edit where possible. */
  remove(at: number): void {
    const stored = this.#stored;
    const pages: EditablePageStore = {
      ...NO_STORE,
      page: (_, __, number) => this.page(number),
      editPage: (_, __, edit) => this.edit(edit),
    };
    stored.open(this.head, pages, SLOT);
    stored.resetEdits();
    const tree = stored.trees[0] as InPlaceTree;
    tree.seekAt(at);
    const edit = tree.planRemove();
    if (edit === undefined) return this.removeLong(at);
    this.small += 1;
    stored.recordEdit(0, edit, -1);
    stored.applyPageEdits();
    const { headEdit } = stored;
    const buffer = new Uint8Array(Math.max(headEdit.lengthBefore, headEdit.lengthAfter));
    buffer.set(this.head);
    headEdit.applyInPlace(buffer);
    this.head = buffer.slice(0, headEdit.lengthAfter);
  }
}

test.each(["first", "last", "any"])(
  "in-place removals of the %s element produce the same bytes as general removals",
  (which) => {
    const members = 400;
    const one = new Kept(members);
    const other = new Kept(members);
    for (let left = members; left > 0; left -= 1) {
      const at = { first: 0, last: left - 1, any: (members * 7919) % left }[which] as number;
      one.remove(at);
      other.removeLong(at);
      expect(one.text).toBe(other.text);
    }
    // Removals that involve an overflow page or a merge are not done in place.
    expect(one.small).toBeGreaterThan(members * 0.7);
  },
);
