import type { Shape } from "../../../storage/btree/index.ts";
import { RowKind } from "../../../storage/store/index.ts";

/** Trees with random access get small leaves, because each change rewrites one leaf. */
const RANDOM_LEAF_BYTES = 1024;
/** Appends fill one leaf before they start the next. A collection with one such leaf still fits into a small row. */
const SORTED_LEAF_BYTES = 4000;

/** A tree ordered by the hash of each member. */
const MEMBERS = { keyBytes: 6, leafBytes: RANDOM_LEAF_BYTES } as const;

/**
 * The first tree holds the fields, each with a flag byte, an optional expiry time and its value. The second tree
 * indexes the fields that have a TTL by expiry time.
 */
export const HASH: CollectionType = {
  kind: RowKind.hash,
  shapes: [
    { ...MEMBERS, inlineValueBytes: 9 },
    { keyBytes: 8, leafBytes: RANDOM_LEAF_BYTES },
  ],
};
export const SET: CollectionType = { kind: RowKind.set, shapes: [MEMBERS] };
/**
 * The first tree is ordered by score and member. The second maps members to scores, and exists only while the first has
 * more than one page.
 */
export const SORTED_SET: CollectionType = {
  kind: RowKind.sortedSet,
  shapes: [{ keyBytes: 8, leafBytes: RANDOM_LEAF_BYTES }, MEMBERS],
};
/** A single tree, ordered by position. */
export const LIST: CollectionType = { kind: RowKind.list, shapes: [{ keyBytes: 0, leafBytes: SORTED_LEAF_BYTES }] };

/** The storage layout of a collection type. */
export interface CollectionType {
  readonly kind: RowKind;
  readonly shapes: readonly Shape[];
  /** True if the key continues to exist when its last element is removed, as a stream does. */
  readonly persistsWhenEmpty?: boolean;
}

export const HASH_BYTES = 6;
