/** Words of an entry: a tag, and what the table's owner keeps under it. */
export const ENTRY_WORDS = 2;
/** The smallest table has 4 entries, ... */
export const LOG_MIN = 2;
/** ... the largest 2,048: what one step of growing moves. */
export const LOG_MAX = 11;
const CHUNK_WORDS = 65_536;
/** Empty chunks that keep their memory for the next that is wanted. */
const SPARE_CHUNKS = 16;
const NO_WORDS = new Int32Array(0);

/**
 * Memory for the tables of all spaces, in chunks of 256 KiB. A chunk has tables of one size; an empty one serves another.
 * A table is known by its place: the chunk's number and the word in it.
 */
export class TableMemory {
  readonly #chunks: Int32Array[] = [NO_WORDS];
  /** Of each chunk: the size of its tables, how many are used, the first of those given back, where the unused begin. */
  readonly #logs: number[] = [0];
  readonly #used: number[] = [0];
  readonly #free: number[] = [-1];
  readonly #top: number[] = [0];
  /** Chunks with room, by the size of their tables. */
  readonly #partial: readonly number[][] = Array.from({ length: LOG_MAX + 1 }, () => []);
  /** Numbers of empty chunks. */
  readonly #spare: number[] = [];

  get bytes(): number {
    return (this.#chunks.length - 1 - this.#spare.length) * CHUNK_WORDS * 4;
  }

  words(table: number): Int32Array {
    return this.#chunks[table >>> 16] as Int32Array;
  }

  logOf(table: number): number {
    return this.#logs[table >>> 16] as number;
  }

  /** Where in this table the search for a tag begins, named as a table is. */
  startOf(table: number, tag: number): number {
    return table + ((tag >>> 2) & ((1 << this.logOf(table)) - 1)) * ENTRY_WORDS;
  }

  /** Reads so many of such places: see `Warming`. */
  touch(starts: Int32Array, count: number): number {
    const chunks = this.#chunks;
    let seen = 0;
    for (let i = 0; i < count; i += 1) {
      const start = starts[i] as number;
      seen ^= (chunks[start >>> 16] as Int32Array)[start & 0xffff] as number;
    }
    return seen;
  }

  allocate(log: number): number {
    const size = ENTRY_WORDS << log;
    const list = this.#partial[log] as number[];
    if (list.length === 0) list.push(this.#chunk(log));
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
    const log = this.#logs[chunk] as number;
    const list = this.#partial[log] as number[];
    if (this.#isFull(chunk, ENTRY_WORDS << log)) list.push(chunk);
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

  #chunk(log: number): number {
    const chunk = this.#spare.pop() ?? this.#chunks.length;
    if ((this.#chunks[chunk] ?? NO_WORDS) === NO_WORDS) this.#chunks[chunk] = new Int32Array(CHUNK_WORDS);
    this.#logs[chunk] = log;
    this.#used[chunk] = 0;
    this.#free[chunk] = -1;
    this.#top[chunk] = 0;
    return chunk;
  }

  #isFull(chunk: number, size: number): boolean {
    return (this.#free[chunk] as number) < 0 && (this.#top[chunk] as number) + size > CHUNK_WORDS;
  }
}
