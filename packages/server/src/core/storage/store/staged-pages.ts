import type { Slot } from "../../base/index.ts";
import { newRow, RowKind } from "./row.ts";
import { addressOf, type Block, BlockPool } from "./rows/block-pool.ts";
import { PARTITION_BITS } from "./rows/key-hash.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import { RowArena } from "./rows/row-arena.ts";
import { FIRST_WORD, HEADER_WORDS, keyBytesAt, sizeAt, Word } from "./rows/row-layout.ts";

/**
 * Holds the pages of `Keyspace.stagePages` as finished rows, in an arena of their own. The store does not know that
 * arena, so no lookup or flush sees the pages, and a command that never completes leaves only garbage.
 */
export class PageStage {
  readonly #rows: MemoryRows;
  readonly #slot: Slot;
  readonly #arena: RowArena;

  /** `slot` is a plain hash slot. */
  constructor(rows: MemoryRows, slot: Slot) {
    this.#rows = rows;
    this.#slot = slot;
    this.#arena = new RowArena(new BlockPool(rows.arena.blockWords));
  }

  add(name: Uint8Array, page: Uint8Array): void {
    const key = this.#rows.currentKey;
    key.set(name);
    this.#arena.write("memtable", key, 0, this.#slot, newRow(RowKind.page, 0, 0, page), 0);
  }

  /** Moves the blocks into the memtable without copying them. `link` must add each row to `pageIndex`. */
  moveToMemtable(pageIndex: KeyIndex, link: (name: Uint8Array, address: number, length: number) => void): void {
    const { arena } = this.#rows;
    for (const number of arena.adopt(this.#arena)) {
      const { words, buffer, top } = arena.blockByNumber(number) as Block;
      for (let at = FIRST_WORD; at < top; at += sizeAt(words, at)) {
        words[at + Word.keyIndex] = (words[at + Word.keyIndex] as number) | (pageIndex.number << PARTITION_BITS);
        const name = new Uint8Array(buffer, (at + HEADER_WORDS) * 4, keyBytesAt(words, at));
        link(name, addressOf(number, at), words[at + Word.length] as number);
      }
    }
  }
}
