import { COLD_FLAGS } from "./key-entry.ts";
import type { KeyHash } from "./key-hash.ts";
import { ENTRY_WORDS, type TableMemory } from "./table-memory.ts";

/** A record has three words of the key's fingerprint, and then the length of the row's payload. */
const RECORD_WORDS = 4;
const LENGTH_WORD = 3;
/** Records are allocated in slabs that are as large as a table with 2^10 entries. */
const SLAB_LOG2 = 10;
const SLAB_WORDS = ENTRY_WORDS << SLAB_LOG2;
/** Fewer slabs than this are not worth a compaction. */
const SPARSE_SLABS_MIN = 32;
const SIGN_BIT = 1 << 31;

const recordOf = (value: number): number => value & ~(SIGN_BIT | COLD_FLAGS);

/**
 * The records of one key index's cold entries (`key-entry.ts`). They lie outside the hash tables, so that neither cached
 * keys nor the tables' empty entries pay for them.
 *
 * A `record` is a reference into `TableMemory`. It is a multiple of 4, which leaves room for flags in an entry's `value`.
 */
export class ColdRecords {
  readonly #memory: TableMemory;
  readonly #slabs: number[] = [];
  /** The slabs that the running compaction empties. Their records are not reused. */
  readonly #oldSlabs: Set<number> = new Set();
  /** The unused part of the newest slab. */
  #top = 0;
  #end = 0;
  /** The first record of the free list, or 0. The first word of a free record refers to the next one. */
  #free = 0;
  #count = 0;

  constructor(memory: TableMemory) {
    this.#memory = memory;
  }

  get count(): number {
    return this.#count;
  }

  /** True if less than a third of the records are in use. */
  get isSparse(): boolean {
    const slabs = this.#slabs.length;
    return slabs >= SPARSE_SLABS_MIN && 3 * this.#count * RECORD_WORDS < slabs * SLAB_WORDS;
  }

  /** True if `add` will reuse a released record. */
  get hasFree(): boolean {
    return this.#free !== 0;
  }

  /** Adds a record, and returns the value for the key's cold entry. */
  add({ fingerprint }: KeyHash, payloadLength: number, flags: number): number {
    const record = this.#allocate();
    const words = this.#memory.words(record);
    const at = record & 0xffff;
    for (let i = 0; i < LENGTH_WORD; i += 1) words[at + i] = fingerprint[i] as number;
    words[at + LENGTH_WORD] = payloadLength;
    this.#count += 1;
    return SIGN_BIT | record | flags;
  }

  matches(value: number, { fingerprint }: KeyHash): boolean {
    const record = recordOf(value);
    const words = this.#memory.words(record);
    const at = record & 0xffff;
    return words[at] === fingerprint[0] && words[at + 1] === fingerprint[1] && words[at + 2] === fingerprint[2];
  }

  payloadLength(value: number): number {
    const record = recordOf(value);
    return this.#memory.words(record)[(record & 0xffff) + LENGTH_WORD] as number;
  }

  /** Frees a record for reuse. The slabs are freed with the last record. */
  release(value: number): void {
    const record = recordOf(value);
    if (!this.#isOld(record)) {
      this.#memory.words(record)[record & 0xffff] = this.#free;
      this.#free = record;
    }
    this.#count -= 1;
    if (this.#count === 0) this.clear();
  }

  clear(): void {
    this.beginCompaction();
    this.endCompaction();
    this.#count = 0;
  }

  /** The caller must then `move` or `release` every record, and call `endCompaction`. */
  beginCompaction(): void {
    for (const slab of this.#slabs) this.#oldSlabs.add(slab);
    this.#slabs.length = 0;
    this.#top = this.#end;
    this.#free = 0;
  }

  /** Moves a record out of the slabs that are being emptied, and returns the new value for its entry. */
  move(value: number): number {
    const old = recordOf(value);
    if (!this.#isOld(old)) return value;
    const record = this.#allocate();
    const from = this.#memory.words(old);
    const to = this.#memory.words(record);
    for (let i = 0; i < RECORD_WORDS; i += 1) to[(record & 0xffff) + i] = from[(old & 0xffff) + i] as number;
    return SIGN_BIT | record | (value & COLD_FLAGS);
  }

  endCompaction(): void {
    for (const slab of this.#oldSlabs) this.#memory.release(slab);
    this.#oldSlabs.clear();
  }

  #isOld(record: number): boolean {
    return this.#oldSlabs.size > 0 && this.#oldSlabs.has(record & -SLAB_WORDS);
  }

  #allocate(): number {
    const free = this.#free;
    if (free !== 0) {
      this.#free = this.#memory.words(free)[free & 0xffff] as number;
      return free;
    }
    if (this.#top === this.#end) {
      this.#top = this.#memory.allocate(SLAB_LOG2);
      this.#end = this.#top + SLAB_WORDS;
      this.#slabs.push(this.#top);
    }
    this.#top += RECORD_WORDS;
    return this.#top - RECORD_WORDS;
  }
}
