import { assert, ByteReader, ByteWriter, EMPTY_BYTES, type Slot, u16At, u32At, u64At } from "../base/index.ts";
import { entriesOf } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";
import type { Shape } from "./places.ts";
import { Tree } from "./tree.ts";
import { type CutPage, type PageStore, pagesBelow, ValuePages } from "./value-pages.ts";

/**
 * A value as its head row has it (docs/formats/values.md):
 *
 *   u8 flags | [HAS_PAGES: u64 id | u32 number of the next page] | [HAS_ENDS: u64 next end] | u8 trees | trees |
 *   what its type adds
 *   tree   u16 length of its root, a leaf | the root      or     u16 0 | u32 members: the root is a page
 *
 * The root of tree n is page n + 1. Empty trees behind the others are left out.
 */
export const HAS_PAGES = 1;
const HAS_RESTS = 2;
export const HAS_ENDS = 4;
/** No other value of the slot has pages under this id. `TreeValue.save` does not write this flag: see `value-id.ts`. */
export const HAS_EXCLUSIVE_ID = 8;
/** Of a value's id and the number of its next page. */
export const ID_BYTES = 12;
/** Pages behind those of all roots. */
const FIRST_PAGE = 16;

/** What a saved value is made of beside its head row. */
export interface Saved {
  /** Valid until the next value is saved. */
  readonly payload: Uint8Array;
  /** 0: the head row is all of it. */
  readonly id: number;
  /** Null: deleted. */
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
  /** Of pages that are not among these. */
  readonly edits: readonly PageEdit[];
  readonly cut: readonly CutPage[];
}

export const rootNumber = (tree: number): number => tree + 1;
const out = new ByteWriter(4096);

/** A value while a command works on it. Nothing of it is kept before what `save` says is. */
export class TreeValue {
  /** 0: it has no pages. */
  readonly id: number;
  readonly pages: ValuePages;
  /** When the next of its members ends that do so, in log time; 0: none does. */
  nextEndMs = 0;
  /** What its type adds. */
  added: Uint8Array = EMPTY_BYTES;
  readonly #store: PageStore;
  readonly #shapes: readonly Shape[];
  readonly #payload: Uint8Array;
  /** Where each tree begins that the head row has, and behind the last one where that ends. */
  readonly #starts: number[] = [0, 0, 0];
  readonly #stored: number;
  /** Those that somebody has looked at. */
  readonly #trees: (Tree | undefined)[] = [undefined, undefined];

  /** `payload` undefined: a new one. */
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
    if ((flags & HAS_ENDS) !== 0) {
      this.nextEndMs = u64At(this.#payload, at);
      at += 8;
    }
    this.pages = new ValuePages(store, slot, this.id, next, (flags & HAS_RESTS) !== 0);
    this.#stored = payload === undefined ? 0 : (payload[at] as number);
    assert(this.#stored <= shapes.length, "a value has as many trees as its type");
    if (payload === undefined) return;
    at += 1;
    for (let i = 0; i < this.#stored; i += 1) {
      this.#starts[i] = at;
      at += 2 + (u16At(payload, at) || 4);
    }
    this.#starts[this.#stored] = at;
    if (at < payload.length) this.added = payload.subarray(at);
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
    if (number >= this.#stored) return new Tree(this.pages, shape, rootNumber(number), undefined, 0);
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

  /** How many members a tree has. */
  countOf(number: number): number {
    const tree = this.#trees[number];
    if (tree !== undefined) return tree.count;
    if (number >= this.#stored) return 0;
    const at = this.#starts[number] as number;
    return u16At(this.#payload, at) === 0 ? u32At(this.#payload, at + 2) : this.tree(number).count;
  }

  #wasPage(number: number): boolean {
    return number < this.#stored && u16At(this.#payload, this.#starts[number] as number) === 0;
  }

  /** The value as it is after the command. */
  save(): Saved {
    const { pages } = this;
    for (let i = 0; i < this.#shapes.length; i += 1) {
      const tree = this.#trees[i];
      if (tree === undefined || !tree.rootChanged) continue;
      if (!tree.isLeaf) pages.put(rootNumber(i), tree.root);
      else if (this.#wasPage(i)) pages.delete(rootNumber(i));
    }
    const id = this.id === 0 && pages.changes.size > 0 ? this.#store.newValue() : this.id;
    let trees = this.#shapes.length;
    while (trees > 1 && this.countOf(trees - 1) === 0) trees -= 1;
    out.reset();
    out.u8((id === 0 ? 0 : HAS_PAGES) | (pages.hasRests ? HAS_RESTS : 0) | (this.nextEndMs === 0 ? 0 : HAS_ENDS));
    if (id !== 0) {
      out.u64(id);
      out.u32(pages.next);
    }
    if (this.nextEndMs !== 0) out.u64(this.nextEndMs);
    out.u8(trees);
    for (let i = 0; i < trees; i += 1) this.#writeTree(i);
    out.bytes(this.added);
    // One that fills its buffer would be taken for a value that has it to itself.
    const payload = out.length === out.raw.length ? out.copy() : out.view();
    return { payload, id, pages: pages.changes, edits: pages.edits, cut: pages.cut };
  }

  #writeTree(number: number): void {
    const tree = this.#trees[number];
    if (tree === undefined && number < this.#stored) {
      out.bytes(this.#payload.subarray(this.#starts[number], this.#starts[number + 1]));
      return;
    }
    const { isLeaf, root, count } = tree ?? this.tree(number);
    out.u16(isLeaf ? root.length : 0);
    if (isLeaf) out.bytes(root);
    else out.u32(count);
  }
}

/** The id of a value by its head row; 0: it has no pages. */
export const idOf = (payload: Uint8Array): number =>
  ((payload[0] as number) & HAS_PAGES) === 0 ? 0 : u64At(payload, 1);

/** When the next member of a value ends, by its head row; 0: none does. */
export function nextEndOf(payload: Uint8Array): number {
  const flags = payload[0] as number;
  if ((flags & HAS_ENDS) === 0) return 0;
  return u64At(payload, (flags & HAS_PAGES) === 0 ? 1 : 1 + ID_BYTES);
}

/** The head row of another value that is made of the same pages. */
export function withId(payload: Uint8Array, id: number): Uint8Array {
  // The payload may be a view of `out`, so it is copied first.
  const copy = payload.slice();
  out.reset();
  out.u64(id);
  copy.set(out.view(), 1);
  return copy;
}

/** The root of one of a value's trees. */
export interface Root {
  readonly page: number;
  /** It stands in the head row. */
  readonly leaf: Uint8Array | undefined;
  readonly members: number;
}

export function rootsOf(payload: Uint8Array): Root[] {
  const input = new ByteReader(payload);
  const flags = input.u8();
  if ((flags & HAS_PAGES) !== 0) input.take(ID_BYTES);
  if ((flags & HAS_ENDS) !== 0) input.u64();
  const roots: Root[] = [];
  for (let i = 0, trees = input.u8(); i < trees; i += 1) {
    const length = input.u16();
    const leaf = length === 0 ? undefined : input.take(length);
    roots.push({ page: rootNumber(i), leaf, members: leaf === undefined ? input.u32() : entriesOf(leaf) });
  }
  return roots;
}

/** The pages of a value that its head row names: all others hang on them. */
export function valuePages(payload: Uint8Array): CutPage[] {
  const flags = payload[0] as number;
  if ((flags & HAS_PAGES) === 0) return [];
  const pages: CutPage[] = [];
  for (const { page, leaf } of rootsOf(payload)) {
    if (leaf === undefined) pages.push({ page, hasMore: true, hasRests: (flags & HAS_RESTS) !== 0 });
    else pages.push(...pagesBelow(leaf, false));
  }
  return pages;
}
