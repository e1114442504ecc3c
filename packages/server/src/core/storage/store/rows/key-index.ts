import { type PrefixId, SLOT_COUNT } from "../../../base/index.ts";
import { ColdRecords } from "./cold-records.ts";
import { KeyTable } from "./key-table.ts";
import type { TableMemory } from "./table-memory.ts";

const NOT_DROPPED: number = Number.MAX_SAFE_INTEGER;

/**
 * The in-memory hash index of one database's keys, like the keydir of Bitcask. It has an entry for each key even if the
 * row is only in the engine, so it can tell without a disk read that a key does not exist. Each database has a second
 * index of this kind for its pages.
 */
export class KeyIndex {
  /** Each row in memory refers to its index by this number. */
  readonly number: number;
  /** The key prefix under which the engine stores the rows. */
  readonly prefix: PrefixId;
  /** True if the rows are pages rather than keys. */
  readonly isPageIndex: boolean;
  readonly table: KeyTable;
  readonly coldRecords: ColdRecords;
  /** True if the index began with an empty database, and has left out no key since. */
  #isAllComplete: boolean;
  /** A bitmap of the slots that `KeyIndexLoader` has completed. */
  #loadedSlots: Uint8Array | undefined = undefined;
  /** The slots that the running scan has yet to complete. The end is exclusive. */
  #loadingFrom = 0;
  #loadingEnd = 0;
  /**
   * Set when the database is cleared or dropped, to the number of the next flush. Only earlier flushes write its rows.
   */
  droppedInFlush: number = NOT_DROPPED;

  /** Pass `isComplete` if the engine has no rows under this key prefix, so that the empty index lacks no key. */
  constructor(number: number, prefix: PrefixId, memory: TableMemory, isComplete: boolean, isPageIndex: boolean) {
    this.number = number;
    this.prefix = prefix;
    this.isPageIndex = isPageIndex;
    this.table = new KeyTable(memory);
    this.coldRecords = new ColdRecords(memory);
    this.#isAllComplete = isComplete;
  }

  get dropped(): boolean {
    return this.droppedInFlush !== NOT_DROPPED;
  }

  /** Returns true if the index was dropped before the flush with this number began. */
  wasDroppedBefore(flushNumber: number): boolean {
    return this.droppedInFlush <= flushNumber;
  }

  /** Records that a key was left out. This also cancels the loading, which could not complete the index any more. */
  markIncomplete(): void {
    this.#isAllComplete = false;
    this.#loadedSlots = undefined;
    this.endLoading();
  }

  /** Returns true if the index has all keys of the slot. Otherwise a key that it lacks may be in the engine. */
  isComplete(slot: number): boolean {
    return this.#isAllComplete || ((this.#loadedSlots?.[slot >>> 3] ?? 0) & (1 << (slot & 7))) !== 0;
  }

  /** Returns true if the slots `[from, end)` are all complete. */
  hasAllKeys(from: number, end: number): boolean {
    for (let slot = from; slot < end; slot += 1) if (!this.isComplete(slot)) return false;
    return true;
  }

  /** Must be called in the event that takes the engine snapshot from which the slots `[from, end)` are loaded. */
  beginLoading(from: number, end: number): void {
    this.#loadingFrom = from;
    this.#loadingEnd = end;
  }

  /** Returns true if a scan may still add keys to the slot. Until then, a deleted key needs a tombstone. */
  isLoading(slot: number): boolean {
    return slot >= this.#loadingFrom && slot < this.#loadingEnd;
  }

  /** Records that the scan has added all keys of its slots below `end`. Does nothing if the loading was cancelled. */
  markLoadedBelow(end: number): void {
    for (let slot = this.#loadingFrom; slot < Math.min(end, this.#loadingEnd); slot += 1) {
      this.#loadedSlots ??= new Uint8Array(SLOT_COUNT / 8);
      this.#loadedSlots[slot >>> 3] = (this.#loadedSlots[slot >>> 3] as number) | (1 << (slot & 7));
      this.#loadingFrom = slot + 1;
    }
  }

  endLoading(): void {
    this.#loadingEnd = 0;
  }

  /** Frees all entries. */
  drop(nextFlushNumber: number): void {
    this.droppedInFlush = nextFlushNumber;
    this.markIncomplete();
    this.table.clear();
    this.coldRecords.clear();
  }
}
