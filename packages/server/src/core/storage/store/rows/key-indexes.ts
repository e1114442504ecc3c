import { counterStart, type PrefixId } from "../../../base/index.ts";
import type { Block } from "./block-pool.ts";
import { KeyIndex } from "./key-index.ts";
import { KEY_INDEX_NUMBER_MAX, keyIndexNumberAt } from "./row-layout.ts";
import type { TableMemory } from "./table-memory.ts";

/** Finds a row's key index by the number in the row's header. A dropped index stays here until no row refers to it. */
export class KeyIndexes {
  readonly #tables: TableMemory;
  readonly #byNumber: Map<number, KeyIndex> = new Map();
  #lastNumber: number = counterStart("key index", 20, KEY_INDEX_NUMBER_MAX);

  constructor(tables: TableMemory) {
    this.#tables = tables;
  }

  add(prefix: PrefixId, isComplete: boolean, isPageIndex: boolean): KeyIndex {
    // Every FLUSHDB takes new numbers, so they wrap around. Those that are still in use are skipped.
    do this.#lastNumber = (this.#lastNumber % KEY_INDEX_NUMBER_MAX) + 1;
    while (this.#byNumber.has(this.#lastNumber));
    const keyIndex = new KeyIndex(this.#lastNumber, prefix, this.#tables, isComplete, isPageIndex);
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
