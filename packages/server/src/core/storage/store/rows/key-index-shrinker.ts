import { coverageProbe, SLOT_COUNT } from "../../../base/index.ts";
import type { KeyIndex } from "./key-index.ts";
import type { KeyIndexes } from "./key-indexes.ts";

/** An event-loop iteration ends its work after the partition with which it has visited this many entries. */
const ENTRIES_PER_ITERATION = 16_384;

/**
 * Frees memory of the key indexes, in passes over the cold entries of one index at a time:
 * - After most of an index's records have been released, a pass moves the others together.
 * - While the node needs the memory for something else, a pass omits the keys. It begins with the largest index.
 */
export class KeyIndexShrinker {
  readonly #keyIndexes: KeyIndexes;
  #keyIndex: KeyIndex | undefined;
  #partition = 0;

  constructor(keyIndexes: KeyIndexes) {
    this.#keyIndexes = keyIndexes;
  }

  /** Begins a pass if one is needed. Returns true if `run` has work. */
  plan(): boolean {
    if (this.#keyIndex !== undefined) return true;
    const { mustShrink, all } = this.#keyIndexes;
    let largest: KeyIndex | undefined;
    for (const keyIndex of all) {
      const { count, isSparse } = keyIndex.coldRecords;
      if ((mustShrink || isSparse) && count > (largest?.coldRecords.count ?? 0)) largest = keyIndex;
    }
    if (largest?.coldRecords.isSparse === true) largest.coldRecords.beginCompaction();
    this.#keyIndex = largest;
    this.#partition = 0;
    return largest !== undefined;
  }

  /** Does a bounded amount of work. Returns true if work remains. */
  run(): boolean {
    const keyIndex = this.#keyIndex;
    if (keyIndex === undefined) return false;
    const { table, coldRecords } = keyIndex;
    const { mustShrink } = this.#keyIndexes;
    const update = (hashCode: number, value: number): number => {
      if (value > 0) return value;
      if (!mustShrink) return coldRecords.move(value);
      coverageProbe("store: key index gives up an entry");
      keyIndex.omit(this.#partition, hashCode);
      coldRecords.release(value);
      return 0;
    };
    for (let left = ENTRIES_PER_ITERATION; left > 0 && this.#partition < SLOT_COUNT; this.#partition += 1)
      left -= table.updateAll(this.#partition, update);
    if (this.#partition < SLOT_COUNT) return true;
    coldRecords.endCompaction();
    this.#keyIndex = undefined;
    return false;
  }
}
