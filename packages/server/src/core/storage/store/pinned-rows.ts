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
}

/** Names a page of a large value. `name` is the id of the value, followed by the page number. */
export interface PageName {
  readonly slot: Slot;
  readonly name: Uint8Array;
}

/**
 * The keys and pages of a keyspace at one point in time, for a cluster snapshot. Database numbers are the store's, and
 * slots are plain hash slots. A read gives undefined after `close`, or if the rows have turned out to be corrupt. It
 * may call `done` before it returns.
 */
export interface PinnedRows {
  /** Reads the next keys of a range, ordered by slot and key. `after` is a key of the range's first slot. */
  keys(
    database: number,
    slots: SlotRange,
    after: Uint8Array | undefined,
    done: (found: KeyedRows | undefined) => void,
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
  close(): void;
}
