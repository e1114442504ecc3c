/**
 * The counted B+tree of small pages from which hashes, lists, sets, sorted sets and streams are built, and
 * the pages of large strings.
 *
 * Invariants
 * - A page that a reply may reference is copied on write. Other pages are edited in place, by `PageEdit`.
 * - Page contents, splits and merges are part of the replicated semantics: all replicas must agree on the pages that a
 *   command touches.
 * - No operation's cost depends on data that it does not touch. Removed subtrees are unlinked without being read, and
 *   garbage-collected later.
 * - Nothing changes before `BufferedCollection.save` or `InPlaceCollection.applyPageEdits`. Both produce the same bytes.
 *
 * It does not: know about rows, commands, or the meaning of elements.
 */

export { abortCommand, CommandAborted } from "./abort.ts";
export { BufferedCollection } from "./buffered-collection.ts";
export type { Cursor } from "./cursor.ts";
export { ElementBatch } from "./element-batch.ts";
export type { HeadEdit } from "./head-edit.ts";
export {
  CLAIM_PAGE,
  type EncodedChanges,
  hasClaimPage,
  idOf,
  nextExpiryOf,
  type Root,
  rootNumber,
  rootsOf,
  topPagesOf,
  withId,
  withNextPage,
} from "./head-row.ts";
export { InPlaceCollection } from "./in-place-collection.ts";
export { InPlaceTree } from "./in-place-tree.ts";
export { type EntrySortKey, inspectPage, mayFollow, type PageContent } from "./inspection.ts";
export { childrenOf, type Element, elementAt, entryCountOf, overflowOf } from "./leaves.ts";
export { hashMember } from "./member-hash.ts";
export { forEachMerged } from "./merge-iterator.ts";
export type { OverflowPages } from "./overflow.ts";
export { heightOf } from "./page.ts";
export type { PageEdit } from "./page-edit.ts";
export { NO_STORE, type PageStore, type StoredPages } from "./page-store.ts";
export { type Extent, PagedString, pagedStringLength, type StringPages } from "./paged-string.ts";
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
