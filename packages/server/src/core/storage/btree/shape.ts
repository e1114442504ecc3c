/**
 * The sizes of a tree's keys and pages, and the thresholds for overflow pages and merges. They are part of the format
 * level, because replicas must agree on which pages a command touches.
 */

/** The sizes that differ from one kind of tree to another. */
export interface Shape {
  /** The length of each element's key. It is 0 in a tree that is ordered only by name, or only by position. */
  readonly keyBytes: number;
  /** How many leading bytes of a value stay in the leaf if the value moves to overflow pages. The default is 0. */
  readonly inlineValueBytes?: number;
  /** The maximum size of a leaf. */
  readonly leafBytes: number;
}

/** The maximum size of an inner page. */
export const INNER_PAGE_BYTES = 4096;

/** An entry gets overflow pages if it is larger than a quarter of the maximum page size. */
const OVERFLOW_DIVISOR = 4;

/** True if an entry needs overflow pages when it is stored in a page of at most `limit` bytes. */
export const needsOverflow = ({ keyBytes }: Shape, nameBytes: number, valueBytes: number, limit: number): boolean =>
  keyBytes + nameBytes + valueBytes > limit / OVERFLOW_DIVISOR;

/** A page is underfull, and may be merged with a sibling, if it is below a quarter of its maximum size. */
export const UNDERFULL_DIVISOR = 4;

/** Two pages are merged only if the result fits in this fraction of the maximum size. */
const MERGED_FILL_MAX = 0.8;

/** True if siblings of these sizes should be merged into one page of at most `limit` bytes. */
export const shouldMerge = (first: number, second: number, limit: number): boolean =>
  Math.min(first, second) <= limit / UNDERFULL_DIVISOR && first + second <= limit * MERGED_FILL_MAX;
