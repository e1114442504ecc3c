/**
 * These functions plan a change to one element as a `PageEdit` of its leaf. They change nothing themselves. They return
 * undefined if the change needs more than that leaf: an overflow page, a split or a merge.
 *
 * `number` is the leaf's page number, and `entry` is the element's index in the leaf.
 */

import { inlineNameBytes, overflowPageAt } from "./entry-body.ts";
import { bodyAt, entryCountOf } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import { needsOverflow, type Shape, UNDERFULL_DIVISOR } from "./shape.ts";

export function planReplace(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  value: Uint8Array,
): PageEdit | undefined {
  const nameBytes = inlineNameBytes(page, bodyAt(page, entry));
  if (nameBytes < 0 || needsOverflow(shape, nameBytes, value.length, shape.leafBytes)) return undefined;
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
  if (needsOverflow(shape, name.length, value.length, shape.leafBytes)) return undefined;
  const edit = PageEdit.ofInsertion(number, page, entry, key, name, value);
  return edit.lengthAfter > shape.leafBytes ? undefined : edit;
}

/** Pass `mayBecomeUnderfull` if no merge can follow, as for a root. The leaf must still keep at least one element. */
export function planRemove(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  mayBecomeUnderfull: boolean,
): PageEdit | undefined {
  if (overflowPageAt(page, entry) !== 0) return undefined;
  const edit = PageEdit.ofRemoval(number, page, entry);
  const isLargeEnough = mayBecomeUnderfull
    ? entryCountOf(page) > 1
    : edit.lengthAfter >= shape.leafBytes / UNDERFULL_DIVISOR;
  return isLargeEnough ? edit : undefined;
}
