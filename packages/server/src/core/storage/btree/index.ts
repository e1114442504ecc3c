/**
 * The storage of large values in pages: the counted B+tree from which all collections (hashes, lists, sets, sorted sets
 * and streams) are built, and the pages of large strings.
 *
 * An element of a tree consists of a fixed-size key, a name and a value, and elements are ordered by key and then by
 * name. Here "key" always means this sort key, and never a Redis key:
 *
 *   collection   key                      name     value
 *   hash         hash code of the field   field    the field's TTL and value
 *   set          hash code of the member  member   none
 *   sorted set   score                    member   none
 *   list         none                     none     the list element, which is ordered only by its position
 *   stream       entry ID                 none     the entry's fields and values
 *
 * Some collections have a second tree. A hash indexes its fields that have a TTL by expiry time, and a large sorted set
 * maps members to scores.
 *
 * The row under a collection's Redis key is its head row (`head-row.ts`). A tree that fits into one leaf is stored in
 * the head row. A larger tree has pages (`page.ts`), and each page is a row of its own. In this folder, an *entry* is
 * an item of a page, and never a Raft entry: an element in a leaf, or a pointer to a child in an inner page. A head row
 * can end with *type-specific data*, such as a stream's last ID.
 *
 * There are two ways to open a collection, and for the same change both produce the same bytes:
 * - `InPlaceCollection`, the fast path, reads a collection and makes changes that need no page split or merge.
 * - `BufferedCollection`, the slow path, makes any change, and keeps the changed pages in memory until it is done.
 *
 * Invariants:
 * - The store does not change until the caller applies the pending edits (fast path) or stores the result of
 *   `encodeChanges` (slow path). Until then, a command can abort if it needs a page that is not in memory.
 * - A page that a reply may refer to is copied on write. Other pages are edited in place, by `PageEdit`.
 * - All replicas must agree on the pages that a command touches, so the contents of pages and the rules for splitting
 *   and merging them are part of the format level.
 * - The cost of an operation does not depend on data that it does not touch. A removed subtree is unlinked without
 *   being read, and is garbage-collected later.
 *
 * This folder knows nothing about the row cache, commands, or the meaning of elements.
 */

export { abortCommand, CommandAborted } from "./abort.ts";
export { blobLengthOf, INLINE_BLOB_HEADER_BYTES, inlineBlobHead, inlineBlobOf, isInlineBlob } from "./blob-head.ts";
export { BufferedCollection } from "./buffered-collection.ts";
export { bulkLoadInSteps } from "./bulk-load.ts";
export { chunksOf, encodeChunks, isChunkedBlob, type StoredChunk } from "./chunked-head.ts";
export type { Cursor } from "./cursor.ts";
export { ElementBatch } from "./element-batch.ts";
export { ElementList } from "./element-list.ts";
export {
  CLAIM_PAGE,
  type EncodedChanges,
  hasClaimPage,
  hasWrapped,
  idOf,
  nextExpiryOf,
  nextPageOf,
  type Root,
  rootNumber,
  rootsOf,
  topPagesOf,
  withId,
  withNextPage,
} from "./head-row.ts";
export { InPlaceCollection } from "./in-place-collection.ts";
export { InPlaceTree } from "./in-place-tree.ts";
export { fitsOneLeaf, InlineCollectionBuilder } from "./inline-collection.ts";
export { type EntrySortKey, inspectPage, mayFollow, valuePrefixesOf } from "./inspection.ts";
export {
  childrenOf,
  type Element,
  elementAt,
  type InlineElement,
  inlineElementsOf,
  isSameEntry,
  overflowOf,
  sortPrefixAt,
} from "./leaves.ts";
export { hashMember } from "./member-hash.ts";
export type { OverflowPages } from "./overflow.ts";
export { childAt, entryCountOf, heightOf, keyBytesOf, subtreeCountAt } from "./page.ts";
export { copyOf } from "./page-allocator.ts";
export type { PageEdit } from "./page-edit.ts";
export { mappedPages } from "./page-map.ts";
export { GOLDEN_STRIDE, type Numbering } from "./page-numbers.ts";
export { type EditablePageStore, NO_STORE, type PageStore } from "./page-store.ts";
export {
  changedStringPages,
  dataPageOffset,
  type Extent,
  PagedString,
  pagedStringLength,
  type StringPages,
} from "./paged-string.ts";
export type { Shape } from "./shape.ts";
export { Tree } from "./tree.ts";
export { pagesBelow, type UnlinkedPage } from "./unlinked-pages.ts";
export {
  FIRST_COORDINATOR_VALUE_ID,
  FIRST_UNSHARED_PAGE,
  hasLegacyId,
  isRootOf,
  markIdUnshared,
  unsharedIdOf,
} from "./value-id.ts";
