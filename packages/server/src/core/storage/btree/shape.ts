/** The layout of a tree's entries. */
export interface EntryShape {
  /** The length of the fixed-size key by which elements are ordered first. If 0, elements are ordered by position. */
  readonly keyBytes: number;
  /** The number of leading bytes of each value that are readable without its overflow page. Defaults to 0. */
  readonly inlineValueBytes?: number;
}

/**
 * The layout of a tree. It is part of the replicated semantics: replicas must agree on which pages a command touches.
 */
export interface Shape extends EntryShape {
  /** The maximum size of a leaf. */
  readonly leafBytes: number;
}

/** The maximum size of an inner page. */
export const INNER_BYTES = 4096;

/** An entry gets an overflow page if it is larger than 1 / OVERFLOW_DIVISOR of the maximum page size. */
const OVERFLOW_DIVISOR = 4;

/** True if an entry needs an overflow page when it is stored in a page of at most `limit` bytes. */
export const needsOverflowPage = (
  { keyBytes }: EntryShape,
  nameBytes: number,
  valueBytes: number,
  limit: number,
): boolean => keyBytes + nameBytes + valueBytes > limit / OVERFLOW_DIVISOR;

/** A page is underfull, and may be merged with a sibling, below its maximum size divided by this number. */
export const UNDERFULL_DIVISOR = 4;

/** Two pages are merged only if the result fits in this fraction of the maximum size. */
const MERGED_FILL_MAX = 0.8;

/** True if siblings of these sizes should be merged into one page of at most `limit` bytes. */
export const shouldMerge = (first: number, second: number, limit: number): boolean =>
  Math.min(first, second) <= limit / UNDERFULL_DIVISOR && first + second <= limit * MERGED_FILL_MAX;
