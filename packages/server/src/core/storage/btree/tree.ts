import { assert, EMPTY_BYTES, runToEnd, type Steps } from "../../base/index.ts";
import type { ElementBatch } from "./element-batch.ts";
import { inlineBody } from "./entry-body.ts";
import { planInsert, planReplace } from "./leaf-edits.ts";
import { separatorAt } from "./overflow.ts";
import {
  bodyAt,
  elementCountOf,
  emptyPage,
  entryCountOf,
  entryHeaderAt,
  heightOf,
  type NewEntry,
  setSubtreeCount,
} from "./page.ts";
import { slicePage, splice } from "./page-copy.ts";
import { PageEdit } from "./page-edit.ts";
import { TreeWithRemoval } from "./removal.ts";
import { INNER_PAGE_BYTES } from "./shape.ts";
import { TreeBuilder } from "./tree-builder.ts";

/**
 * One tree of a `BufferedCollection`, which a command can change in any way. This class inserts elements and splits
 * pages. It inherits removal from `TreeWithRemoval`, and seeking from `Cursor`.
 *
 * The tree is a counted B+tree: each entry of an inner page stores the number of elements in its subtree, so an element
 * can also be found by its rank.
 *
 * The key and name of an inner entry are its separator, which is a lower bound for its subtree. The separator of a
 * page's first entry is ignored, because the parent holds that bound. A page's first children can therefore be unlinked
 * without updating a separator.
 */
export class Tree extends TreeWithRemoval {
  /** Replaces the value of the current element. */
  replace(value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.pathEntries[depth] as number;
    const { shape } = this;
    const edit = planReplace(shape, this.pathNumbers[depth] as number, page, entry, value);
    if (edit !== undefined) return this.editLeaf(edit);
    const body = this.pages.encodeBody(shape, this.name, value, shape.leafBytes);
    this.pages.deleteOverflowPages(page, entry, entry + 1);
    const changed = splice(page, entry, 1, { key: this.key, body, child: 0, subtreeCount: 0 });
    this.#storeAndSplit(depth, page, changed, 0);
  }

  /** Inserts an element before the current position. */
  insert(key: Uint8Array, name: Uint8Array, value: Uint8Array): void {
    const depth = this.depth;
    const page = this.path[depth] as Uint8Array;
    const entry = this.pathEntries[depth] as number;
    const { shape } = this;
    this.count += 1;
    const edit = planInsert(shape, this.pathNumbers[depth] as number, page, entry, key, name, value);
    if (edit !== undefined) {
      this.editLeaf(edit);
      return this.#addToCountsAbove(depth, 1);
    }
    const body = this.pages.encodeBody(shape, name, value, shape.leafBytes);
    this.#storeAndSplit(depth, page, splice(page, entry, 0, { key, body, child: 0, subtreeCount: 0 }), 1);
  }

  /** Bulk-loads the tree, which must be empty. `order` lists the element indexes in tree order. */
  bulkLoad(elements: ElementBatch, order: Uint32Array): void {
    runToEnd(this.bulkLoadInSteps(elements, order, Number.POSITIVE_INFINITY));
  }

  *bulkLoadInSteps(elements: ElementBatch, order: Uint32Array, stepElements: number): Steps {
    assert(this.count === 0, "only an empty tree is bulk-loaded");
    this.put(this.rootNumber, yield* new TreeBuilder(this.pages, this.shape).build(elements, order, stepElements));
    this.count = elements.count;
  }

  /**
   * Replaces the path's page at `fromDepth`, and splits it and its ancestors as needed. `delta` is the change in the
   * number of elements, which is added to the counts above.
   */
  #storeAndSplit(fromDepth: number, oldPage: Uint8Array, newPage: Uint8Array, delta: number): void {
    let depth = fromDepth;
    let old = oldPage;
    let page = newPage;
    // A long separator can leave a page above the limit, so split only a page that has grown.
    while (page.length > this.bytesMaxOf(page) && page.length > old.length) {
      const middle = this.#splitPoint(page, depth);
      const left = slicePage(page, 0, middle);
      const right = slicePage(page, middle, entryCountOf(page));
      const separator = this.#separator(page, middle);
      const rightNumber = this.pages.add(right);
      if (depth === 0) return this.#growRoot(left, rightNumber, right, separator);
      this.put(this.pathNumbers[depth] as number, left);
      depth -= 1;
      old = this.pageAt(depth);
      const number = this.pathNumbers[depth] as number;
      const at = this.pathEntries[depth] as number;
      const added = entryFor(separator, rightNumber, right);
      const edit = this.isBuffered(number) ? undefined : PageEdit.ofSplit(number, old, at, added, elementCountOf(left));
      if (edit !== undefined && edit.lengthAfter <= INNER_PAGE_BYTES) {
        this.recordInnerInsertion(edit);
        return this.#addToCountsAbove(depth, delta);
      }
      page = splice(old, at + 1, 0, added);
      setSubtreeCount(page, at, elementCountOf(left));
    }
    this.put(this.pathNumbers[depth] as number, page);
    this.#addToCountsAbove(depth, delta);
  }

  #addToCountsAbove(toDepth: number, delta: number): void {
    if (delta === 0) return;
    for (let depth = toDepth - 1; depth >= 0; depth -= 1) this.addToPathCount(depth, delta);
  }

  /** Splits the root: its two halves become the children of a new root. */
  #growRoot(left: Uint8Array, rightNumber: number, right: Uint8Array, separator: Separator): void {
    const leftNumber = this.pages.add(left);
    const first = { key: new Uint8Array(this.shape.keyBytes), body: inlineBody(EMPTY_BYTES, EMPTY_BYTES) };
    const empty = emptyPage(heightOf(left) + 1, this.shape.keyBytes);
    const withLeft = splice(empty, 0, 0, entryFor(first, leftNumber, left));
    this.put(this.rootNumber, splice(withLeft, 1, 0, entryFor(separator, rightNumber, right)));
  }

  /**
   * Returns the index of the first entry of the right half. A page is normally split in the middle, measured in bytes.
   * After an insertion at either end of the tree, only the new entry is split off, so that appending fills the pages.
   */
  #splitPoint(page: Uint8Array, depth: number): number {
    const entries = entryCountOf(page);
    const at = this.pathEntries[depth] as number;
    const added = heightOf(page) === 0 ? at : at + 1;
    let isLeftmost = true;
    let isRightmost = true;
    for (let above = 0; above < depth; above += 1) {
      const entry = this.pathEntries[above] as number;
      isLeftmost &&= entry === 0;
      isRightmost &&= entry === entryCountOf(this.path[above] as Uint8Array) - 1;
    }
    if (isRightmost && added === entries - 1) return entries - 1;
    if (isLeftmost && at === 0) return 1;
    const half = page.length / 2;
    const bodies = bodyAt(page, 0);
    let middle = 1;
    while (middle < entries - 1 && entryHeaderAt(page, middle) + bodyAt(page, middle) - bodies < half) middle += 1;
    return middle;
  }

  #separator(page: Uint8Array, entry: number): Separator {
    const { key, name } = separatorAt(page, entry, this.pages);
    return { key, body: this.pages.encodeBody(this.shape, name, EMPTY_BYTES, INNER_PAGE_BYTES) };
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
