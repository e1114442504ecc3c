/**
 * The interfaces through which a tree reaches its pages. A page is identified by the slot of its collection's Redis
 * key, the collection's value id, and a page number.
 *
 * A page that is not in memory is queued for fetching, and the command aborts and restarts later. Only after repeated
 * restarts does a command wait for the disk instead (`RestartTracker`).
 */

import { NO_PAGING, type Paging, type Slot } from "../../base/index.ts";
import type { OverflowPages } from "./overflow.ts";
import type { PageEdit } from "./page-edit.ts";

/** The pages of all collections of a shard, as one command sees them. */
interface PageReader {
  /** Counts work, in bytes, against the command's limits. Returns false if the command has exceeded them. */
  charge(bytes: number): boolean;
  /** Returns undefined, and queues the page for fetching, if the page is not in memory. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagePrefetcher.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /** Reports that the command takes a view of an element. A store that never edits pages in place lacks this method. */
  onElementView?(): void;
}

/** What `BufferedCollection` needs from the store. */
export interface PageStore extends PageReader {
  /** The sizes above which values are split into pages at the command's format level. */
  readonly paging: Paging;
  /** True if the store keeps the pages that it is given, and does not copy them. */
  readonly keepsPages?: boolean;
  /** The work meter, which tells the peers that the node is busy. Work that is added here is not charged. */
  readonly meter?: { add(bytes: number): void } | undefined;
  /**
   * Returns whether no page has this number, and charges nothing. Returns undefined if the answer is not in memory, and
   * then queues the following numbers for fetching too.
   */
  isPageFree(slot: Slot, valueId: number, page: number): boolean | undefined;
  /** Returns a value id that has never been used. */
  allocateValueId(): number;
}

/** The store for temporary collections, which have all their pages in memory and are never saved. */
export const NO_STORE: PageStore = {
  paging: NO_PAGING,
  charge: () => true,
  page: () => undefined,
  peekPage: () => undefined,
  isPageFree: () => true,
  allocateValueId: () => 0,
};

/** What `InPlaceCollection` needs from the store. */
export interface EditablePageStore extends PageReader {
  /** Applies a small change to a page that `page` has returned. */
  editPage(slot: Slot, valueId: number, edit: PageEdit): void;
}

/**
 * Lets a command that is about to abort request further pages, so that its next run finds them in memory. The command
 * is not charged for this, so prefetching cannot change its result.
 */
export interface PagePrefetcher {
  /**
   * Returns the page if it is in memory, and otherwise queues it for fetching. `bytes` is the size of an overflow page,
   * or 0 for any other page. If the command is not going to run again, this does nothing and returns undefined.
   */
  peek(number: number, bytes: number): Uint8Array | undefined;
}

/** The pages of one collection, as a cursor sees them. */
export type Pages = PagePrefetcher & OverflowPages & Required<Pick<PageReader, "onElementView">>;
