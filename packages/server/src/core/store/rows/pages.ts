import { assert, FLUSH_BYTES } from "../../base/index.ts";
import { type BlockMemory, FIRST_WORD } from "./row-words.ts";

/** 256 KiB: what a view of one small value keeps alive at most. */
export const PAGE_WORDS = 65_536;
/** A place is a page's number and an offset, 31 bits together, so that V8 keeps it as a plain integer: 16 GiB. */
const OFFSET_BITS = 15;
const PAGES_MAX = 2 ** 16;

/** What the processor reads from memory together. */
const LINE_WORDS = 16;

export const pageOf = (place: number): number => place >>> OFFSET_BITS;
export const wordOf = (place: number): number => (place & ((1 << OFFSET_BITS) - 1)) << 1;
export const placeOf = (page: number, word: number): number => (page << OFFSET_BITS) | (word >> 1);

export class Page implements BlockMemory {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** Of both. An array looks for its own outside of JavaScript each time. */
  readonly buffer: ArrayBufferLike;
  /** Payloads that have a buffer of their own; a row has its place here. */
  readonly own: (Uint8Array | undefined)[] = [];
  /** Where the next row goes. */
  top: number = FIRST_WORD;
  /** Words of rows that the tables point to. */
  live = 0;
  /** Who needs its rows in memory. */
  pins = 0;
  /** Replies may point to its bytes, and are sent later. */
  isShown = false;
  /** The flush that carries its rows. */
  readonly generation: number;

  constructor(words: Int32Array, generation: number) {
    this.words = words;
    this.buffer = words.buffer;
    this.bytes = new Uint8Array(this.buffer);
    this.generation = generation;
  }
}

/** So much memory waits for the next pages: as much as a flush takes. */
const SPARE_WORDS_MAX = FLUSH_BYTES / 4;

/**
 * Pages by number. The memory of one that is given up serves the next one, unless it was shown: who sends a reply may have views of it. New
 * memory for each page would bring the collector, which goes over all objects of the node.
 */
export class Pages {
  readonly words: number;
  readonly #pages: (Page | undefined)[] = [];
  /** Theirs, by the same numbers: `touch` has no time to go through a page. */
  readonly #memory: (Int32Array | undefined)[] = [];
  readonly #free: number[] = [];
  /** With what their last rows left there. */
  readonly #spare: Int32Array[] = [];
  count = 0;

  constructor(words: number) {
    this.words = words;
  }

  /** All numbers are below this one. */
  get end(): number {
    return this.#pages.length;
  }

  of(place: number): Page {
    return this.#pages[pageOf(place)] as Page;
  }

  find(number: number): Page | undefined {
    return this.#pages[number];
  }

  /** Reads the beginnings of the rows at so many places, and what stands for their pages: see `Warming`. */
  touch(places: Int32Array, count: number): number {
    const memory = this.#memory;
    const last = this.words - 1;
    let seen = 0;
    for (let i = 0; i < count; i += 1) seen ^= this.of(places[i] as number).pins;
    for (let i = 0; i < count; i += 1) {
      const place = places[i] as number;
      const words = memory[pageOf(place)] as Int32Array;
      const at = wordOf(place);
      seen ^= (words[at] as number) ^ (words[(at + LINE_WORDS) & last] as number);
      seen ^= words[(at + 2 * LINE_WORDS) & last] as number;
    }
    return seen;
  }

  add(generation: number): number {
    const number = this.#free.pop() ?? this.#pages.length;
    assert(number < PAGES_MAX, "rows in memory are bounded far below what places can name");
    const words = this.#spare.pop() ?? new Int32Array(this.words);
    this.#memory[number] = words;
    this.#pages[number] = new Page(words, generation);
    this.count += 1;
    return number;
  }

  remove(number: number): void {
    const { isShown, words } = this.#pages[number] as Page;
    if (!isShown && this.#spare.length * this.words < SPARE_WORDS_MAX) this.#spare.push(words);
    this.#pages[number] = undefined;
    this.#memory[number] = undefined;
    this.#free.push(number);
    this.count -= 1;
  }
}
