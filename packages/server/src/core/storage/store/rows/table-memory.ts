/** An entry has two words: a hash code and a value. */
export const ENTRY_WORDS = 2;
/** The smallest table has 2^2 entries. */
export const LOG2_MIN = 2;
/** The largest table has 2^11 entries, which bounds the work of one resize. */
export const LOG2_MAX = 11;
const CHUNK_WORDS = 65_536;
/** The number of empty chunks whose memory is kept for reuse. */
const SPARE_CHUNKS = 16;
const NO_WORDS = new Int32Array(0);

/**
 * A slab allocator for the hash tables of all key indexes. Each chunk of 256 KiB holds tables of one size, and an empty
 * chunk can be reused for any size. `ColdRecords` takes its memory from here too.
 *
 * A reference to a table has the chunk number in its upper 16 bits, and the offset in the chunk in its lower 16 bits.
 */
export class TableMemory {
  readonly #chunks: Int32Array[] = [NO_WORDS];
  /**
   * These four arrays have, for each chunk: the log2 of its table size, the number of tables in use, the first table of
   * its free list, and the start of its unused part.
   */
  readonly #log2Sizes: number[] = [0];
  readonly #used: number[] = [0];
  readonly #free: number[] = [-1];
  readonly #top: number[] = [0];
  /** The chunks that are not full, by the log2 of their table size. */
  readonly #partial: readonly number[][] = Array.from({ length: LOG2_MAX + 1 }, () => []);
  /** The numbers of the empty chunks. */
  readonly #spare: number[] = [];
  readonly #takeMemory: (words: number) => Int32Array;
  /** Allocations succeed beyond this size too, because each row in memory needs an entry. */
  bytesMax: number = Number.POSITIVE_INFINITY;

  /** `takeMemory` provides the chunks, which need not be zeroed. */
  constructor(takeMemory = (words: number): Int32Array => new Int32Array(words)) {
    this.#takeMemory = takeMemory;
  }

  get isFull(): boolean {
    return this.bytes > this.bytesMax;
  }

  get bytes(): number {
    return (this.#chunks.length - 1 - this.#spare.length) * CHUNK_WORDS * 4;
  }

  words(table: number): Int32Array {
    return this.#chunks[table >>> 16] as Int32Array;
  }

  log2Of(table: number): number {
    return this.#log2Sizes[table >>> 16] as number;
  }

  /** Returns the chunk number and offset at which probing for `hashCode` starts in this table. */
  startOf(table: number, hashCode: number): number {
    return table + ((hashCode >>> 2) & ((1 << this.log2Of(table)) - 1)) * ENTRY_WORDS;
  }

  /** Loads the words at `count` results of `startOf` into the CPU cache. See `CpuCachePrefetcher`. */
  touch(starts: Int32Array, count: number): number {
    const chunks = this.#chunks;
    let seen = 0;
    for (let i = 0; i < count; i += 1) {
      const start = starts[i] as number;
      seen ^= (chunks[start >>> 16] as Int32Array)[start & 0xffff] as number;
    }
    return seen;
  }

  allocate(log2: number): number {
    const size = ENTRY_WORDS << log2;
    const list = this.#partial[log2] as number[];
    if (list.length === 0) list.push(this.#newChunk(log2));
    const chunk = list[list.length - 1] as number;
    const words = this.#chunks[chunk] as Int32Array;
    let at = this.#free[chunk] as number;
    if (at >= 0) this.#free[chunk] = words[at] as number;
    else {
      at = this.#top[chunk] as number;
      this.#top[chunk] = at + size;
    }
    this.#used[chunk] = (this.#used[chunk] as number) + 1;
    if (this.#isFull(chunk, size)) list.pop();
    words.fill(0, at, at + size);
    return (chunk << 16) | at;
  }

  release(table: number): void {
    const chunk = table >>> 16;
    const log2 = this.#log2Sizes[chunk] as number;
    const list = this.#partial[log2] as number[];
    if (this.#isFull(chunk, ENTRY_WORDS << log2)) list.push(chunk);
    const at = table & 0xffff;
    (this.#chunks[chunk] as Int32Array)[at] = this.#free[chunk] as number;
    this.#free[chunk] = at;
    const used = (this.#used[chunk] as number) - 1;
    this.#used[chunk] = used;
    if (used > 0) return;
    list.splice(list.indexOf(chunk), 1);
    const tooMany = this.#spare.at(-SPARE_CHUNKS);
    if (tooMany !== undefined) this.#chunks[tooMany] = NO_WORDS;
    this.#spare.push(chunk);
  }

  #newChunk(log2: number): number {
    const chunk = this.#spare.pop() ?? this.#chunks.length;
    if ((this.#chunks[chunk] ?? NO_WORDS) === NO_WORDS) this.#chunks[chunk] = this.#takeMemory(CHUNK_WORDS);
    this.#log2Sizes[chunk] = log2;
    this.#used[chunk] = 0;
    this.#free[chunk] = -1;
    this.#top[chunk] = 0;
    return chunk;
  }

  #isFull(chunk: number, size: number): boolean {
    return (this.#free[chunk] as number) < 0 && (this.#top[chunk] as number) + size > CHUNK_WORDS;
  }
}
