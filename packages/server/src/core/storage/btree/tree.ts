import { assert, EMPTY_BYTES } from "../../base/index.ts";
import type { ElementBatch } from "./element-batch.ts";
import { inlineBody } from "./entry-body.ts";
import { planInsert, planReplace } from "./leaf-edits.ts";
import { separatorAt } from "./overflow.ts";
import {
  bodyAt,
  elementCountOf,
  emptyPage,
  entriesOf,
  heightOf,
  type NewEntry,
  setSubtreeCount,
  slotAt,
} from "./page.ts";
import { slicePage, splice } from "./page-copy.ts";
import { PageEdit } from "./page-edit.ts";
import { TreeWithRemoval } from "./removal.ts";
import { INNER_BYTES } from "./shape.ts";
import { TreeBuilder } from "./tree-builder.ts";

/**
 * A counted B+tree: each inner entry stores the number of elements in its subtree. An element has a fixed-length key, a
 * variable-length suffix of the key and a value. In a hash, these are the field's hash, the field and its
 * value. Elements are ordered bytewise by key and suffix.
 *
 * The key of an inner entry is a lower bound of its subtree. The first entry's key is ignored, because the parent holds
 * that bound; leading children can therefore be unlinked without updating a key.
 */
export class Tree extends TreeWithRemoval {
  /** Replaces the value of the current element. */
  replace(value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.at[depth] as number;
    const { shape } = this;
    const edit = planReplace(shape, this.numbers[depth] as number, page, entry, value);
    if (edit !== undefined) return this.editLeaf(edit);
    const body = this.pages.bodyOf(shape, this.name, value, shape.leafBytes);
    this.pages.deleteOverflowPages(page, entry, entry + 1);
    const changed = splice(page, entry, 1, { key: this.key, body, child: 0, subtreeCount: 0 });
    this.#storeAndSplit(depth, page, changed, 0);
  }

  /** Inserts an element at the current position. */
  insert(key: Uint8Array, name: Uint8Array, value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.at[depth] as number;
    const { shape } = this;
    this.count += 1;
    const edit = planInsert(shape, this.numbers[depth] as number, page, entry, key, name, value);
    if (edit !== undefined) {
      this.editLeaf(edit);
      return this.#recountAbove(depth, 1);
    }
    const body = this.pages.bodyOf(shape, name, value, shape.leafBytes);
    this.#storeAndSplit(depth, page, splice(page, entry, 0, { key, body, child: 0, subtreeCount: 0 }), 1);
  }

  /** Bulk-loads the tree, which must be empty. `order` lists the element indexes in tree order. */
  bulkLoad(elements: ElementBatch, order: Uint32Array): void {
    assert(this.count === 0, "only an empty tree is filled");
    this.put(this.rootNumber, new TreeBuilder(this.pages, this.shape).build(elements, order));
    this.count = elements.count;
  }

  /** Stores a changed page of the path, splits it and its ancestors as needed, and updates the counts above it. */
  #storeAndSplit(from: number, before: Uint8Array, changed: Uint8Array, delta: number): void {
    let depth = from;
    let old = before;
    let page = changed;
    // A long separator can leave a page above the limit, so split only a page that has grown.
    while (page.length > this.limit(page) && page.length > old.length) {
      const middle = this.#splitPoint(page, depth);
      const left = slicePage(page, 0, middle);
      const right = slicePage(page, middle, entriesOf(page));
      const separator = this.#separator(page, middle);
      const other = this.pages.add(right);
      if (depth === 0) return this.#growRoot(left, other, right, separator);
      this.put(this.numbers[depth] as number, left);
      depth -= 1;
      old = this.pageAt(depth);
      const number = this.numbers[depth] as number;
      const at = this.at[depth] as number;
      const added = entryFor(separator, other, right);
      const edit = this.isBuffered(number) ? undefined : PageEdit.ofSplit(number, old, at, added, elementCountOf(left));
      if (edit !== undefined && edit.lengthAfter <= INNER_BYTES) {
        this.editEntries(edit);
        return this.#recountAbove(depth, delta);
      }
      page = splice(old, at + 1, 0, added);
      setSubtreeCount(page, at, elementCountOf(left));
    }
    this.put(this.numbers[depth] as number, page);
    this.#recountAbove(depth, delta);
  }

  #recountAbove(toDepth: number, delta: number): void {
    if (delta === 0) return;
    for (let depth = toDepth - 1; depth >= 0; depth -= 1) this.recount(depth, delta);
  }

  /** Splits the root: its two halves become the children of a new root. */
  #growRoot(left: Uint8Array, other: number, right: Uint8Array, separator: Separator): void {
    const id = this.pages.add(left);
    const first = { key: new Uint8Array(this.shape.keyBytes), body: inlineBody(EMPTY_BYTES, EMPTY_BYTES) };
    const empty = emptyPage(heightOf(left) + 1, this.shape.keyBytes);
    const one = splice(empty, 0, 0, entryFor(first, id, left));
    this.put(this.rootNumber, splice(one, 1, 0, entryFor(separator, other, right)));
  }

  /**
   * Chooses the split point: the middle by bytes, except that an insert at either end of the tree leaves the old page
   * full.
   */
  #splitPoint(page: Uint8Array, depth: number): number {
    const entries = entriesOf(page);
    const at = this.at[depth] as number;
    const added = heightOf(page) === 0 ? at : at + 1;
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
    const { key, name } = separatorAt(page, entry, this.pages);
    return { key, body: this.pages.bodyOf(this.shape, name, EMPTY_BYTES, INNER_BYTES) };
  }
}

/** The key and body of an inner page's entry. */
interface Separator {
  readonly key: Uint8Array;
  readonly body: Uint8Array;
}

/** Lists the fields explicitly, because an object spread would cost as much as all other work for a new page. */
const entryFor = ({ key, body }: Separator, child: number, page: Uint8Array): NewEntry => ({
  key,
  body,
  child,
  subtreeCount: elementCountOf(page),
});
