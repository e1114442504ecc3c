import { SLOT_COUNT, type SlotRange } from "../../../base/index.ts";
import type { KeyIndex } from "../rows/key-index.ts";
import type { MemoryRows } from "../rows/memory-rows.ts";
import { type BlockMemory, FIRST_WORD, payloadAt, slotIn, Word } from "../rows/row-layout.ts";

const INITIAL_WORDS = 1_024;

/**
 * A copy of the headers and keys of one database's unflushed rows, without their payloads. It has the layout of a
 * block, so it takes one pass over the memtable and no object per row. The rows of each slot form a linked list.
 */
export class UnflushedKeys {
  readonly #block: BlockMemory;
  /** The offset of the first row of each slot, or 0. Each row has the next offset in place of its hash code. */
  readonly #firstRows: Int32Array = new Int32Array(SLOT_COUNT);

  constructor(rows: MemoryRows, keyIndex: KeyIndex, { from, to }: SlotRange) {
    let words = new Int32Array(INITIAL_WORDS);
    let top = FIRST_WORD;
    rows.eachUnflushed((owner, block, at) => {
      const slot = slotIn(block.words[at + Word.flags] as number);
      if (owner !== keyIndex || slot < from || slot > to) return;
      const length = payloadAt(block.words, at) - at;
      if (top + length > words.length) {
        const larger = new Int32Array(2 * (top + length));
        larger.set(words);
        words = larger;
      }
      for (let word = 0; word < length; word += 1) words[top + word] = block.words[at + word] as number;
      words[top + Word.hashCode] = this.#firstRows[slot] as number;
      this.#firstRows[slot] = top;
      top += length;
    });
    this.#block = { words, bytes: new Uint8Array(words.buffer), buffer: words.buffer, external: [] };
  }

  get bytes(): number {
    return this.#block.words.byteLength + this.#firstRows.byteLength;
  }

  each(slot: number, visit: (block: BlockMemory, at: number) => void): void {
    const block = this.#block;
    for (let at = this.#firstRows[slot] as number; at !== 0; at = block.words[at + Word.hashCode] as number)
      visit(block, at);
  }
}
