import { inlineNameBytes, overflowPageAt } from "./entry-body.ts";
import { bodyAt, entriesOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import { needsOverflowPage, type Shape, UNDERFULL_DIVISOR } from "./shape.ts";

/**
 * This function and the following two build an in-place edit for a change to one element that affects only its leaf.
 * They return undefined if the change needs an overflow page, a split or a merge.
 */

export function planReplace(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  value: Uint8Array,
): PageEdit | undefined {
  const nameBytes = inlineNameBytes(page, bodyAt(page, entry));
  if (nameBytes < 0 || needsOverflowPage(shape, nameBytes, value.length, shape.leafBytes)) return undefined;
  const edit = PageEdit.ofValue(number, page, entry, value);
  return edit.lengthAfter > shape.leafBytes && edit.lengthAfter > edit.lengthBefore ? undefined : edit;
}

export function planInsert(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  key: Uint8Array,
  name: Uint8Array,
  value: Uint8Array,
): PageEdit | undefined {
  if (needsOverflowPage(shape, name.length, value.length, shape.leafBytes)) return undefined;
  const edit = PageEdit.ofInsertion(number, page, entry, key, name, value);
  return edit.lengthAfter > shape.leafBytes ? undefined : edit;
}

/** With `isRoot`, the leaf has no siblings, so it may become underfull, but not empty. */
export function planRemove(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  isRoot: boolean,
): PageEdit | undefined {
  if (overflowPageAt(page, entry) !== 0) return undefined;
  const edit = PageEdit.ofRemoval(number, page, entry);
  const mayStay = isRoot ? entriesOf(page) > 1 : edit.lengthAfter >= shape.leafBytes / UNDERFULL_DIVISOR;
  return mayStay ? edit : undefined;
}
