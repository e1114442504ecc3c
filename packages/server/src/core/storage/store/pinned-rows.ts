import type { Slot, SlotRange } from "../../base/index.ts";
import type { Row } from "./row.ts";

export interface KeyedRow {
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly row: Row;
}

export interface KeyedRows {
  readonly rows: readonly KeyedRow[];
  /** False if the range may have further keys. */
  readonly complete: boolean;
  /** Set if the read has ended among tombstones, perhaps without rows. The caller continues after this key. */
  readonly yieldedAfter?: Omit<KeyedRow, "row"> | undefined;
}

/** Names a page of a large value. `name` is the id of the value, followed by the page number. */
export interface PageName {
  readonly slot: Slot;
  readonly name: Uint8Array;
}

/** A row of any class, as the engine stores it (docs/formats/store.md). */
export interface RawRow {
  /** The engine's key without the key prefix: slot, class and name. */
  readonly key: Uint8Array;
  /** The engine's value, which ends with its checksum. */
  readonly value: Uint8Array;
  /** Whether the checksum matches. */
  readonly isValid: boolean;
}

export interface RawRows {
  readonly rows: readonly RawRow[];
  /** False if the range may have further rows. */
  readonly complete: boolean;
  /** The file and offset of data that the engine cannot read. Rows are then missing. */
  readonly corruption: string | undefined;
}

/**
 * The keys and pages of a keyspace at one point in time, for a cluster snapshot. Database numbers are the store's, and
 * slots are plain hash slots. A read gives undefined after `close`, or if the rows have turned out to be corrupt. It
 * may call `done` before it returns.
 */
export interface PinnedRows {
  /**
   * Reads the next keys of a range, ordered by slot and key. `after` is a key of the range's first slot. With `mayYield`,
   * the read does a limited amount of work, and the caller must handle `yieldedAfter`.
   */
  keys(
    database: number,
    slots: SlotRange,
    after: Uint8Array | undefined,
    done: (found: KeyedRows | undefined) => void,
    mayYield?: boolean,
  ): void;
  /**
   * Reads pages, whose names must be in ascending order. A missing page is null. The result can end early, but has at
   * least the first page.
   */
  pages(
    database: number,
    names: readonly PageName[],
    done: (pages: readonly (Uint8Array | null)[] | undefined) => void,
  ): void;
  /**
   * Reads the first rows of all classes from the key `from` on, and before `to` or the end of the database. Corruption is
   * only returned, so that the caller can decide whether the replica gives up its rows.
   */
  raw(database: number, from: Uint8Array, to: Uint8Array | undefined, done: (found: RawRows | undefined) => void): void;
  close(): void;
}
