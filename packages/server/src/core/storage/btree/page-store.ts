import { NO_PAGING, type Paging, type Slot } from "../../base/index.ts";
import type { OverflowPages } from "./overflow.ts";
import { PageEdit } from "./page-edit.ts";

/** The store that holds the pages of all collections. */
export interface PageStore {
  readonly paging: Paging;
  /** Charges the command for work. Returns false if it has exceeded its limits. */
  charge(bytes: number): boolean;
  /** Receives work that is not charged, so that the node notices a long command. */
  readonly meter?: { add(bytes: number): void } | undefined;
  /** Returns undefined, and queues the page for fetching, if the page is not in memory. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagesAhead.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /** Returns a collection id that has never been used. */
  allocateValueId(): number;
}

/** The store for temporary collections, which are never saved. */
export const NO_STORE: PageStore = {
  paging: NO_PAGING,
  charge: () => true,
  page: () => undefined,
  peekPage: () => undefined,
  allocateValueId: () => 0,
};

/** The store that holds the pages of all collections. */
export interface StoredPages {
  /** Charges the command for work. Returns false if it has exceeded its limits. */
  charge(bytes: number): boolean;
  /** Returns undefined, and queues the page for fetching, if the page is not in memory. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagesAhead.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /** Applies an edit to a page that `page` has returned. */
  editPage(slot: Slot, valueId: number, edit: PageEdit): void;
}

/** Page access for a command that is aborting. It is never charged, and so cannot change the command's result. */
export interface PagesAhead {
  /**
   * Returns the page if it is in memory, and otherwise queues it for fetching. `bytes` is the size of an overflow page,
   * or 0 for another page. Does nothing, and returns undefined, unless the command is going to restart.
   */
  peek(number: number, bytes: number): Uint8Array | undefined;
}

/** The access to a collection's pages that a cursor needs. */
export interface Pages extends PagesAhead, OverflowPages {
  missing(): never;
}
