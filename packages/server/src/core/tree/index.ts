/**
 * tree: what hashes, lists, sets, sorted sets and streams are made of: an ordered, counted tree of small pages.
 *
 * Invariants
 * - A page that a reply may point to never changes: a change makes another one. Others are changed where they stand, by `PageEdit`.
 * - Where pages split and join, and what stands in them, is part of what entries mean: replicas must agree on the pages
 *   that a command touches.
 * - No step depends on the size of what it does not touch: ranges are cut off unread, and cleared later.
 * - Nothing is changed before `TreeValue.save`, or `StoredValue.changePages`, which leaves the same bytes.
 *
 * It does not: know rows, commands, or what a member means.
 */

export type { HeadEdit } from "./head-edit.ts";
export { type EntryPlace, inspectPage, isBehind, type PageContent } from "./inspection.ts";
export { hashMember } from "./member-hash.ts";
export { MemberList } from "./member-list.ts";
export type { PageEdit } from "./page-edit.ts";
export type { Places, Shape } from "./places.ts";
export { type StoredPages, StoredTree, StoredValue } from "./stored-value.ts";
export { eachTogether } from "./together.ts";
export { Tree } from "./tree.ts";
export {
  idOf,
  nextEndOf,
  type Root,
  rootNumber,
  rootsOf,
  type Saved,
  TreeValue,
  valuePages,
  withId,
} from "./tree-value.ts";
export { FIRST_EXCLUSIVE_PAGE, hasLegacyId, hasRootPage, identifyingIdOf, markIdExclusive } from "./value-id.ts";
export { type CutPage, missPage, NO_STORE, PageMissing, type PageStore, pagesBelow } from "./value-pages.ts";
