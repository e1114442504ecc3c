import { coverageProbe, type PrefixId, SLOT_COUNT } from "../../../base/index.ts";
import { ColdRecords } from "./cold-records.ts";
import { type FilterMemory, KeyFilter } from "./key-filter.ts";
import { PARTITION_BITS } from "./key-hash.ts";
import { KeyTable } from "./key-table.ts";
import type { TableMemory } from "./table-memory.ts";

const NOT_DROPPED: number = Number.MAX_SAFE_INTEGER;
/** This many slots share a filter. A key's partition and its slot then select the same one. */
const SLOTS_PER_FILTER = 1 << PARTITION_BITS;
const FILTER_COUNT = SLOT_COUNT / SLOTS_PER_FILTER;

/**
 * The in-memory hash index of one database's keys, like the keydir of Bitcask. It has an entry for each key even if the
 * row is only in the engine, so it can tell without a disk read that a key does not exist. Each database has a second
 * index of this kind for its pages.
 *
 * Without memory for an entry, a key is *omitted*, and is added to a Bloom filter instead. A slot is *complete* if each
 * of its keys has an entry or is in that filter.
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
  readonly #filterMemory: FilterMemory;
  readonly #filters: (KeyFilter | undefined)[] = new Array<KeyFilter | undefined>(FILTER_COUNT).fill(undefined);
  /** True if the index began with an empty database, and no slot has become incomplete since. */
  #isAllComplete: boolean;
  /** Otherwise, this is a bitmap of the complete slots. */
  #loadedSlots: Uint8Array | undefined = undefined;
  /** The slots that the running scan has yet to complete. The end is exclusive. */
  #loadingFrom = 0;
  #loadingEnd = 0;
  /**
   * Set when the database is cleared or dropped, to the number of the next flush. Only earlier flushes write its rows.
   */
  droppedInFlush: number = NOT_DROPPED;

  /** Pass `isComplete` if the engine has no rows under this key prefix, so that the empty index lacks no key. */
  constructor(
    number: number,
    prefix: PrefixId,
    memory: TableMemory,
    filterMemory: FilterMemory,
    isComplete: boolean,
    isPageIndex: boolean,
  ) {
    this.number = number;
    this.prefix = prefix;
    this.isPageIndex = isPageIndex;
    this.table = new KeyTable(memory);
    this.coldRecords = new ColdRecords(memory);
    this.#filterMemory = filterMemory;
    this.#isAllComplete = isComplete;
  }

  get dropped(): boolean {
    return this.droppedInFlush !== NOT_DROPPED;
  }

  /** Returns true if the index was dropped before the flush with this number began. */
  wasDroppedBefore(flushNumber: number): boolean {
    return this.droppedInFlush <= flushNumber;
  }

  /** Records that the engine has keys that the index has not seen. This also cancels the loading. */
  markIncomplete(): void {
    this.#isAllComplete = false;
    this.#loadedSlots = undefined;
    this.endLoading();
  }

  /** True if no slot is complete or being loaded. A later scan will see each key that is omitted now. */
  get #isUnknown(): boolean {
    return !this.#isAllComplete && this.#loadedSlots === undefined && this.#loadingEnd === 0;
  }

  /** Must be called for each key in the engine that loses its entry, or gets none. */
  omit(partition: number, hashCode: number): void {
    if (this.#isUnknown) return;
    const number = partition >>> PARTITION_BITS;
    this.#filters[number] ??= new KeyFilter(this.#filterMemory);
    this.#filters[number].add(partition, hashCode);
  }

  mayHaveOmitted(partition: number, hashCode: number): boolean {
    return this.#filters[partition >>> PARTITION_BITS]?.mayContain(partition, hashCode) === true;
  }

  /**
   * Counts a deleted key. A Bloom filter cannot remove keys, so it is discarded once most of them are deleted. Its slots
   * are then incomplete until they are loaded again. This must not be called during a command.
   */
  countDeletion(partition: number, hashCode: number): void {
    const number = partition >>> PARTITION_BITS;
    const filter = this.#filters[number];
    if (filter === undefined || !filter.mayContain(partition, hashCode)) return;
    filter.deletedKeys += 1;
    // The next scan reads the keys with entries too, and a small filter is not worth that.
    if (filter.deletedKeys <= filter.keys / 2 + this.table.size / FILTER_COUNT / 8) return;
    coverageProbe("store: key filter discarded");
    filter.release();
    this.#filters[number] = undefined;
    const from = number * SLOTS_PER_FILTER;
    const end = from + SLOTS_PER_FILTER;
    if (this.#isAllComplete) this.#loadedSlots = new Uint8Array(SLOT_COUNT / 8).fill(0xff);
    this.#isAllComplete = false;
    this.#loadedSlots?.fill(0, from / 8, end / 8);
    if (this.#loadingFrom < end && this.#loadingEnd > from) this.endLoading();
  }

  /** Returns true if a key of this slot cannot exist unless it has an entry or `mayHaveOmitted` it. */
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
    for (const filter of this.#filters) filter?.release();
    this.#filters.fill(undefined);
    this.table.clear();
    this.coldRecords.clear();
  }
}
