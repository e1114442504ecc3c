import type { Slot } from "../../base/index.ts";
import type { Row } from "./row.ts";

/** Learns of every change to the keys and pages of a keyspace. */
export interface RowObserver {
  /** `name` is valid only during the call. */
  changed(slot: Slot, name: Uint8Array, isPage: boolean): void;
  /** Without a number, all databases are cleared. */
  cleared(database: number | undefined): void;
  /** The keyspace's owner calls this after a SWAPDB, with the clients' numbers. */
  swapped?(one: number, other: number): void;
  /** The keyspace's owner calls this if one transaction or script has created an absent key and deleted it again. */
  temporary?(slot: Slot, key: Uint8Array): void;
}

/** Learns which keys of a keyspace are about to change. A change of a value's pages always changes its head row too. */
export interface KeyObserver {
  /**
   * `key` is valid only during the call. The observer may call `Keyspace.expiryOf`, `kindOf` and `cachedRow` for it.
   * `row` is the new row, null for a deletion, and undefined for an edit in place.
   */
  changed(slot: Slot, key: Uint8Array, row: Row | null | undefined): void;
  /** The observer may call `Keyspace.cachedPage` for the page, which has not changed yet. */
  pageChanged(slot: Slot, name: Uint8Array): void;
  cleared(database: number | undefined): void;
}

/** Learns of the rows for which commands wait. */
export interface MissObserver {
  /** `key` is undefined for a page. Of a large fetch, only the first rows are reported. It must not use the store. */
  onMiss(slot: Slot, key: string | undefined): void;
}
