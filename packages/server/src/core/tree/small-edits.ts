import { bodyAt, entriesOf, isLong, restPageAt, tailBytesHere } from "./page.ts";
import { PageEdit } from "./page-edit.ts";
import type { Shape } from "./places.ts";

/** A leaf that keeps less than this part of what it may have is joined with a neighbour. */
export const SMALL_PART = 4;
/** Both together fit into this part of a page then. */
const JOINED_PART = 0.8;

/** Whether neighbours of these lengths become one page of up to `limit` bytes. */
export const areJoined = (first: number, second: number, limit: number): boolean =>
  Math.min(first, second) <= limit / SMALL_PART && first + second <= limit * JOINED_PART;

/**
 * The changes of one member that concern its leaf alone: they are made where that stands. Each is undefined if it takes more: another page, because
 * the entry is long, or the neighbours, because the leaf becomes too large or too small.
 */

export function replacing(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  value: Uint8Array,
): PageEdit | undefined {
  const tailBytes = tailBytesHere(page, bodyAt(page, entry));
  if (tailBytes < 0 || isLong(shape, tailBytes, value.length, shape.leafBytes)) return undefined;
  const edit = PageEdit.ofValue(number, page, entry, value);
  return edit.after > shape.leafBytes && edit.after > edit.before ? undefined : edit;
}

export function inserting(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  key: Uint8Array,
  tail: Uint8Array,
  value: Uint8Array,
): PageEdit | undefined {
  if (isLong(shape, tail.length, value.length, shape.leafBytes)) return undefined;
  const edit = PageEdit.ofNew(number, page, entry, key, tail, value);
  return edit.after > shape.leafBytes ? undefined : edit;
}

/** `isRoot`: the leaf has no neighbours. It may become small, but not empty. */
export function removing(
  shape: Shape,
  number: number,
  page: Uint8Array,
  entry: number,
  isRoot: boolean,
): PageEdit | undefined {
  if (restPageAt(page, entry) !== 0) return undefined;
  const edit = PageEdit.ofGone(number, page, entry);
  const mayStay = isRoot ? entriesOf(page) > 1 : edit.after >= shape.leafBytes / SMALL_PART;
  return mayStay ? edit : undefined;
}
