import type { Paging, Slot } from "../../base/index.ts";
import type { PageEdit, PageStore, UnlinkedPage } from "../../storage/btree/index.ts";
import type { Row } from "../../storage/store/index.ts";

export interface RowChange {
  readonly slot: Slot;
  readonly key: Uint8Array;
  /** Null if the key is deleted. */
  readonly row: Row | null;
}

/** An in-place change to a row's payload. */
export interface RowEdit {
  /** The length of the payload before and after the change. */
  readonly lengthBefore: number;
  readonly lengthAfter: number;
  /** The number of written bytes that the command is charged for. */
  readonly chargedBytes: number;
  /** Applies the change to a buffer that starts with the payload and is large enough for the result. */
  applyInPlace(buffer: Uint8Array): void;
}

/** Access to the B+tree pages of large collections (see `storage/btree/`). Each page is stored as a row of its own. */
export interface CollectionPages {
  /** See `PageStore.meter`. */
  readonly meter?: PageStore["meter"];
  /** The sizes above which values are split into pages at the command's format level. */
  readonly paging: Paging;
  /** The same as `CommandContext.charge`. */
  charge(bytes: number): boolean;
  /** Returns undefined if the page is not in memory. The handler must then return `ABORTED`. */
  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined;
  /** See `PagesAhead.peek`. */
  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined;
  /**
   * Whether the page exists. Returns undefined if it must be fetched first. The look-up is not charged to the command.
   */
  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined;
  /**
   * Reports that a collection's pages have been overwritten (see `btree/value-id.ts`). The caller must return
   * ABORTED, and the command fails without effect.
   */
  failOnLostPage(valueId: number): void;
  /**
   * Writes a page, or deletes it if `bytes` is null. As with `CommandContext.put`, all reads must have succeeded first.
   */
  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void;
  /** Works like `putPage`, for a small change to a page. */
  editPage(slot: Slot, valueId: number, edit: PageEdit): void;
  /** Unlinks pages from their collection. The garbage collector deletes them and their subtrees in the background. */
  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void;
  /** Allocates an id that no collection has had before. */
  allocateValueId(): number;
  /** Returns a random number in [0, 1). In a write, every replica gets the same number. */
  random(): number;
  /** The seeds for hashing the members of the slot's keys. They keep clients from choosing members that collide. */
  seedsOf(slot: Slot): readonly [number, number];
}

/** Changes to whole databases, which have the numbers that clients use. */
export interface DatabaseChanges {
  /** Deletes all keys of one database, or of all if `database` is undefined. */
  clear(database: number | undefined): void;
  swap(one: number, other: number): void;
}

/** When the keys of a shard last changed, as log sequence numbers (LSNs). */
export interface KeyHistory {
  /** The LSN of the first command that has not been applied. */
  readonly lsn: number;
  /** Returns an LSN after which no command has written or deleted the key. The caller must have looked the key up. */
  lastChangeOf(slot: Slot, key: Uint8Array): number;
  /**
   * Returns an LSN since which a key that does not exist now is known not to have existed. Later calls on this replica
   * return the same LSN until the key is created, or its record is evicted.
   */
  absentSince(slot: Slot, key: Uint8Array): number;
  /** How often the slot has changed its owner. LSNs are comparable only while this stays the same. */
  movesOf(slot: Slot): number;
  /** Keeps the command's look-ups so far out of the keyspace hits and misses. */
  forgetLookups(): void;
}
