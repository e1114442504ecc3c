import { counterStart, type PrefixId } from "../../../base/index.ts";
import { KEY_FILTER_BYTES_MAX } from "../limits.ts";
import type { Block } from "./block-pool.ts";
import type { FilterMemory } from "./key-filter.ts";
import { KeyIndex } from "./key-index.ts";
import type { MemoryRowsOptions } from "./options.ts";
import { KEY_INDEX_NUMBER_MAX, keyIndexNumberAt } from "./row-layout.ts";
import type { TableMemory } from "./table-memory.ts";

/**
 * The key indexes of a node, which share the limits of their memory. A row's header has the number of its index. A
 * dropped index stays here until no row refers to it.
 */
export class KeyIndexes {
  readonly #tables: TableMemory;
  readonly #filters: FilterMemory;
  #shrinkAboveBytes: number;
  readonly #byNumber: Map<number, KeyIndex> = new Map();
  #lastNumber: number = counterStart("key index", 20, KEY_INDEX_NUMBER_MAX);

  constructor(tables: TableMemory, options: MemoryRowsOptions) {
    this.#tables = tables;
    this.#filters = { bytes: 0, bytesMax: options.keyFilterBytesMax ?? KEY_FILTER_BYTES_MAX };
    this.#shrinkAboveBytes = options.keyIndexShrinkAboveBytes ?? Number.POSITIVE_INFINITY;
    tables.bytesMax = options.keyIndexBytesMax;
  }

  get all(): Iterable<KeyIndex> {
    return this.#byNumber.values();
  }

  get filterBytes(): number {
    return this.#filters.bytes;
  }

  /** True if there is no memory for more cold entries. */
  get isFull(): boolean {
    return this.#tables.isFull;
  }

  /** True if there is no memory for more keys in the filters either. */
  get isExhausted(): boolean {
    return this.isFull && this.#filters.bytes >= this.#filters.bytesMax;
  }

  get mustShrink(): boolean {
    return this.#tables.bytes > this.#shrinkAboveBytes;
  }

  /** See `Store.limitKeyIndex`. */
  limit(bytesMax: number, shrinkAboveBytes: number): void {
    this.#tables.bytesMax = bytesMax;
    this.#shrinkAboveBytes = shrinkAboveBytes;
  }

  add(prefix: PrefixId, isComplete: boolean, isPageIndex: boolean): KeyIndex {
    // Every FLUSHDB takes new numbers, so they wrap around. Those that are still in use are skipped.
    do this.#lastNumber = (this.#lastNumber % KEY_INDEX_NUMBER_MAX) + 1;
    while (this.#byNumber.has(this.#lastNumber));
    const keyIndex = new KeyIndex(this.#lastNumber, prefix, this.#tables, this.#filters, isComplete, isPageIndex);
    this.#byNumber.set(keyIndex.number, keyIndex);
    return keyIndex;
  }

  /** Returns the index of the row at word `at` of the block. */
  of(block: Block, at: number): KeyIndex {
    return this.#byNumber.get(keyIndexNumberAt(block.words, at)) as KeyIndex;
  }

  /** Forgets the dropped indexes that `which` selects. The caller ensures that none of their rows is visited again. */
  forgetDropped(which: (droppedIn: number) => boolean): void {
    for (const keyIndex of this.#byNumber.values())
      if (keyIndex.dropped && which(keyIndex.droppedInFlush)) this.#byNumber.delete(keyIndex.number);
  }
}
