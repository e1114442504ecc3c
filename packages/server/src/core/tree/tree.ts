import { assert, EMPTY_BYTES } from "../base/index.ts";
import type { MemberList } from "./member-list.ts";
import {
  bodyAt,
  emptyPage,
  entriesOf,
  levelOf,
  membersOf,
  type NewEntry,
  part,
  separatorAt,
  setBelow,
  shortBody,
  slotAt,
  splice,
} from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import { INNER_BYTES } from "./places.ts";
import { Removing } from "./removing.ts";
import { inserting, replacing } from "./small-edits.ts";
import { TreeBuilder } from "./tree-builder.ts";

/**
 * An ordered, counted tree of pages. A member has a key of a fixed length, a tail of any length (both compared as bytes) and a
 * value. An inner entry's key is a lower bound of all that is below it; only the first one's means nothing: its parent has the
 * bound, so that children can be cut off.
 */
export class Tree extends Removing {
  /** Gives the member at the place another value. */
  replace(value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.at[depth] as number;
    const { shape } = this;
    const edit = replacing(shape, this.numbers[depth] as number, page, entry, value);
    if (edit !== undefined) return this.editLeaf(edit);
    const body = this.pages.bodyOf(shape, this.tail, value, shape.leafBytes);
    this.pages.deleteRests(page, entry, entry + 1);
    const changed = splice(page, entry, 1, { key: this.key, body, child: 0, below: 0 });
    this.#commit(depth, page, changed, 0);
  }

  /** Puts a member at the place. */
  insert(key: Uint8Array, tail: Uint8Array, value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.at[depth] as number;
    const { shape } = this;
    this.count += 1;
    const edit = inserting(shape, this.numbers[depth] as number, page, entry, key, tail, value);
    if (edit !== undefined) {
      this.editLeaf(edit);
      return this.#recountAbove(depth, 1);
    }
    const body = this.pages.bodyOf(shape, tail, value, shape.leafBytes);
    this.#commit(depth, page, splice(page, entry, 0, { key, body, child: 0, below: 0 }), 1);
  }

  /** Fills the tree, which is empty. `order`: the members' numbers in its order. */
  fill(members: MemberList, order: Uint32Array): void {
    assert(this.count === 0, "only an empty tree is filled");
    this.put(this.rootNumber, new TreeBuilder(this.pages, this.shape).build(members, order));
    this.count = members.count;
  }

  /** Puts a changed page in its place on the path, splits it if it has become too large, and goes up with the counts. */
  #commit(from: number, before: Uint8Array, changed: Uint8Array, delta: number): void {
    let depth = from;
    let old = before;
    let page = changed;
    // A page may be larger than the limit because a long separator stands in it: only growth splits.
    while (page.length > this.limit(page) && page.length > old.length) {
      const middle = this.#middle(page, depth);
      const left = part(page, 0, middle);
      const right = part(page, middle, entriesOf(page));
      const separator = this.#separator(page, middle);
      const other = this.pages.add(right);
      if (depth === 0) return this.#growRoot(left, other, right, separator);
      this.put(this.numbers[depth] as number, left);
      depth -= 1;
      old = this.pageAt(depth);
      const number = this.numbers[depth] as number;
      const at = this.at[depth] as number;
      const added = entryFor(separator, other, right);
      const edit = this.isOwn(number) ? undefined : PageEdit.ofSplit(number, old, at, added, membersOf(left));
      if (edit !== undefined && edit.after <= INNER_BYTES) {
        this.editEntries(edit);
        return this.#recountAbove(depth, delta);
      }
      page = splice(old, at + 1, 0, added);
      setBelow(page, at, membersOf(left));
    }
    this.put(this.numbers[depth] as number, page);
    this.#recountAbove(depth, delta);
  }

  #recountAbove(below: number, delta: number): void {
    if (delta === 0) return;
    for (let depth = below - 1; depth >= 0; depth -= 1) this.recount(depth, delta);
  }

  /** Its entries move down. */
  #growRoot(left: Uint8Array, other: number, right: Uint8Array, separator: Separator): void {
    const id = this.pages.add(left);
    const first = { key: new Uint8Array(this.shape.keyBytes), body: shortBody(EMPTY_BYTES, EMPTY_BYTES) };
    const empty = emptyPage(levelOf(left) + 1, this.shape.keyBytes);
    const one = splice(empty, 0, 0, entryFor(first, id, left));
    this.put(this.rootNumber, splice(one, 1, 0, entryFor(separator, other, right)));
  }

  /** Where to split: in the middle by bytes; at the tree's own ends so that the page behind stays full. */
  #middle(page: Uint8Array, depth: number): number {
    const entries = entriesOf(page);
    const at = this.at[depth] as number;
    const added = levelOf(page) === 0 ? at : at + 1;
    let first = true;
    let last = true;
    for (let above = 0; above < depth; above += 1) {
      const entry = this.at[above] as number;
      first &&= entry === 0;
      last &&= entry === entriesOf(this.path[above] as Uint8Array) - 1;
    }
    if (last && added === entries - 1) return entries - 1;
    if (first && at === 0) return 1;
    const half = page.length / 2;
    const bodies = bodyAt(page, 0);
    let middle = 1;
    while (middle < entries - 1 && slotAt(page, middle) + bodyAt(page, middle) - bodies < half) middle += 1;
    return middle;
  }

  #separator(page: Uint8Array, entry: number): Separator {
    const { key, tail } = separatorAt(page, entry, this.pages);
    return { key, body: this.pages.bodyOf(this.shape, tail, EMPTY_BYTES, INNER_BYTES) };
  }
}

/** Key and body of an inner page's entry. */
interface Separator {
  readonly key: Uint8Array;
  readonly body: Uint8Array;
}

/** Spreading the separator would cost as much as all else that a new page takes. */
const entryFor = ({ key, body }: Separator, child: number, page: Uint8Array): NewEntry => ({
  key,
  body,
  child,
  below: membersOf(page),
});
