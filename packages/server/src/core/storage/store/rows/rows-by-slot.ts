import { SLOT_COUNT } from "../../../base/index.ts";
import { addressOf, type Block, blockOf, wordOf } from "./block-pool.ts";
import type { KeyIndex } from "./key-index.ts";
import type { RowArena } from "./row-arena.ts";
import { FIRST_WORD, HEADER_WORDS, keyIndexNumberAt, REPLACED, sizeAt, slotIn, Word } from "./row-layout.ts";

/** An entry has the offset of its slot's next entry, and the address of its row. Offset 0 ends a list. */
const ENTRY_WORDS = 2;
const INITIAL_ENTRIES = 1_024;
/** The entries, and then the addresses, of the rows that `prefetch` loads. It has room for a step of a scan. */
const PREFETCHED = new Int32Array(4_096);

/** Gets the row at word `at` of the block. */
export type SlotRowVisitor<Memory = Block> = (block: Memory, at: number) => void;

/** What has been listed of the block with some number. Such numbers are reused. */
interface ListedBlock {
  readonly serial: number;
  /** Earlier entries with this block number refer to a block that has been freed. */
  readonly firstEntry: number;
  /** The rows before this word are listed. */
  top: number;
}

/**
 * Lists the rows of one key index by slot, either all that are in memory or only the unflushed ones. Writes do nothing
 * for it: rows are only appended to blocks, so `update` reads just what has been written or moved since its last call.
 */
export class RowsBySlot {
  readonly #arena: RowArena;
  readonly #keyIndex: KeyIndex;
  readonly #isOfUnflushed: boolean;
  /** The first entry of each slot's linked list. */
  readonly #first: Int32Array = new Int32Array(SLOT_COUNT);
  #entries: Int32Array = new Int32Array(INITIAL_ENTRIES * ENTRY_WORDS);
  #end: number = ENTRY_WORDS;
  #blocks: (ListedBlock | undefined)[] = [];
  /** These three describe the arena at the last complete update. */
  #durableFlush = -1;
  #blocksAdded = -1;
  #openBlocks: readonly number[] = [];

  constructor(arena: RowArena, keyIndex: KeyIndex, rows: "all" | "unflushed") {
    this.#arena = arena;
    this.#keyIndex = keyIndex;
    this.#isOfUnflushed = rows === "unflushed";
  }

  get bytes(): number {
    return this.#first.byteLength + this.#entries.byteLength;
  }

  /** Lists the new rows, but begins no further block after `rowsMax` rows. Returns true if all rows are listed. */
  update(rowsMax: number = Number.POSITIVE_INFINITY): boolean {
    const arena = this.#arena;
    const isOutdated = this.#isOfUnflushed && this.#durableFlush !== arena.durableFlush;
    // The entries of replaced rows are not reused, so the lists are rebuilt once those are the majority.
    if (isOutdated || this.#end / ENTRY_WORDS > 2 * this.#keyIndex.table.size + INITIAL_ENTRIES) this.#clear();
    if (this.#blocksAdded === arena.blocksAdded) {
      for (const number of this.#openBlocks) if (number >= 0) this.#list(number);
      return true;
    }
    for (let number = 0, left = rowsMax; number < arena.blockNumberEnd; number += 1) {
      if (left <= 0) return false;
      left -= this.#list(number);
    }
    this.#durableFlush = arena.durableFlush;
    this.#blocksAdded = arena.blocksAdded;
    this.#openBlocks = arena.openBlocks;
    return true;
  }

  /**
   * Loads the first rows of the slots `[from, end)` into the CPU cache. `each` would wait for them one after the other,
   * whereas these loads do not depend on each other. The result only keeps the compiler from removing them.
   */
  prefetch(from: number, end: number): number {
    const entries = this.#entries;
    let count = 0;
    for (let slot = from; slot < end && count < PREFETCHED.length; slot += 1) {
      PREFETCHED[count] = this.#first[slot] as number;
      if (PREFETCHED[count] !== 0) count += 1;
    }
    for (let i = 0; i < count; i += 1) {
      const entry = PREFETCHED[i] as number;
      const next = entries[entry] as number;
      PREFETCHED[i] = entries[entry + 1] as number;
      if (next === 0 || count === PREFETCHED.length) continue;
      PREFETCHED[count] = next;
      count += 1;
    }
    let seen = 0;
    for (let i = 0; i < count; i += 1) {
      const address = PREFETCHED[i] as number;
      const words = this.#arena.blockByNumber(blockOf(address))?.words;
      const at = wordOf(address);
      if (words !== undefined) seen ^= (words[at + Word.flags] as number) ^ (words[at + HEADER_WORDS + 1] ?? 0);
    }
    return seen;
  }

  /** Visits the current rows of a slot, including tombstones. Call `update` first, in the same event. */
  each(slot: number, visit: SlotRowVisitor): void {
    const entries = this.#entries;
    let previous = 0;
    for (let entry = this.#first[slot] as number; entry !== 0; entry = entries[entry] as number) {
      const address = entries[entry + 1] as number;
      const block = this.#arena.blockByNumber(blockOf(address));
      const { serial, firstEntry } = this.#blocks[blockOf(address)] as ListedBlock;
      const at = wordOf(address);
      const isThere = block?.serial === serial && entry >= firstEntry;
      if (isThere && ((block.words[at + Word.flags] as number) & REPLACED) === 0) {
        visit(block, at);
        previous = entry;
      } else if (previous === 0) this.#first[slot] = entries[entry] as number;
      else entries[previous] = entries[entry] as number;
    }
  }

  /** Lists the new rows of a block, and returns how many it has looked at. */
  #list(number: number): number {
    const block = this.#arena.blockByNumber(number);
    if (block === undefined || (this.#isOfUnflushed && this.#arena.isFlushed(block.flushNumber))) return 0;
    let listed = this.#blocks[number];
    if (listed?.serial !== block.serial) {
      listed = { serial: block.serial, firstEntry: this.#end, top: FIRST_WORD };
      while (this.#blocks.length < number) this.#blocks.push(undefined);
      this.#blocks[number] = listed;
    }
    const { words, top } = block;
    const keyIndexNumber = this.#keyIndex.number;
    let rows = 0;
    for (let at = listed.top; at < top; at += sizeAt(words, at)) {
      const flags = words[at + Word.flags] as number;
      rows += 1;
      if ((flags & REPLACED) === 0 && keyIndexNumberAt(words, at) === keyIndexNumber)
        this.#add(slotIn(flags), addressOf(number, at));
    }
    listed.top = top;
    return rows;
  }

  #add(slot: number, address: number): void {
    const entry = this.#end;
    if (entry === this.#entries.length) {
      const larger = new Int32Array(2 * entry);
      larger.set(this.#entries);
      this.#entries = larger;
    }
    this.#entries[entry] = this.#first[slot] as number;
    this.#entries[entry + 1] = address;
    this.#first[slot] = entry;
    this.#end = entry + ENTRY_WORDS;
  }

  #clear(): void {
    if (this.#end > ENTRY_WORDS) this.#first.fill(0);
    if (this.#end > INITIAL_ENTRIES * ENTRY_WORDS) this.#entries = new Int32Array(INITIAL_ENTRIES * ENTRY_WORDS);
    this.#end = ENTRY_WORDS;
    this.#blocks = [];
    this.#blocksAdded = -1;
  }
}
