/**
 * The B+trees of each collection type. `storage/btree/index.ts` explains the key, name and value of a tree's elements.
 */

import type { Shape } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";

/** The storage layout of a collection type. */
export interface CollectionType {
  readonly kind: RowKind;
  /** One shape for each tree. The first tree has one element for each element of the collection. */
  readonly shapes: readonly Shape[];
  /** True if the key continues to exist when its last element is removed, as a stream does. */
  readonly persistsWhenEmpty?: boolean;
}

/** The length of the hash code of a field or member (`hashMember`). */
export const HASH_BYTES = 6;

/** Trees with random access get small leaves, because each change rewrites one leaf. */
const RANDOM_LEAF_BYTES = 1024;
/**
 * A list mostly changes at its ends, so its leaves can be larger. A head row with one such leaf stays within
 * SMALL_VALUE_BYTES_MAX, so it is cached whole even if only its metadata was requested.
 */
const APPENDED_LEAF_BYTES = 4000;

/** A tree that is ordered by the hash codes of fields or members. */
const MEMBERS = { keyBytes: HASH_BYTES, leafBytes: RANDOM_LEAF_BYTES } as const;

/**
 * The first tree holds the fields. A field's value starts with a header (`families/hashes/hash-field.ts`), which always
 * stays in the leaf: a long field has no ordinal, so its header has at most 9 bytes. The second tree, the TTL tree,
 * orders the fields that have a TTL by expiry time.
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
export const LIST: CollectionType = { kind: RowKind.list, shapes: [{ keyBytes: 0, leafBytes: APPENDED_LEAF_BYTES }] };
