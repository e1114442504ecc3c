import { assert, FLUSH_BYTES } from "../../base/index.ts";
import { type BlockMemory, FIRST_WORD } from "./row-layout.ts";

/** 256 KiB: what a view of one small value keeps alive at most. */
export const BLOCK_WORDS = 65_536;
/** A place is a page's number and an offset, 31 bits together, so that V8 keeps it as a plain integer: 16 GiB. */
const OFFSET_BITS = 15;
const BLOCKS_MAX = 2 ** 16;

/** What the processor reads from memory together. */
const LINE_WORDS = 16;

export const blockOf = (address: number): number => address >>> OFFSET_BITS;
export const wordOf = (address: number): number => (address & ((1 << OFFSET_BITS) - 1)) << 1;
export const addressOf = (blockNumber: number, word: number): number => (blockNumber << OFFSET_BITS) | (word >> 1);

export class Block implements BlockMemory {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** Of both. An array looks for its own outside of JavaScript each time. */
  readonly buffer: ArrayBufferLike;
  /** Payloads that have a buffer of their own; a row has its place here. */
  readonly external: (Uint8Array | undefined)[] = [];
  /** Where the next row goes. */
  top: number = FIRST_WORD;
  /** Words of rows that the tables point to. */
  live = 0;
  /** Who needs its rows in memory. */
  pins = 0;
  /** Replies may point to its bytes, and are sent later. */
  isShared = false;
  /** The flush that carries its rows. */
  readonly flushNumber: number;

  constructor(words: Int32Array, flushNumber: number) {
    this.words = words;
    this.buffer = words.buffer;
    this.bytes = new Uint8Array(this.buffer);
    this.flushNumber = flushNumber;
  }
}

/** So much memory waits for the next pages: as much as a flush takes. */
const SPARE_WORDS_MAX = FLUSH_BYTES / 4;

/**
 * Pages by number. The memory of one that is given up serves the next one, unless it was shown: who sends a reply may have views of it. New
 * memory for each page would bring the collector, which goes over all objects of the node.
 */
export class Arena {
  readonly words: number;
  readonly #blocks: (Block | undefined)[] = [];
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
    return this.#blocks.length;
  }

  of(address: number): Block {
    return this.#blocks[blockOf(address)] as Block;
  }

  find(number: number): Block | undefined {
    return this.#blocks[number];
  }

  /** Reads the beginnings of the rows at so many places, and what stands for their pages: see `Warming`. */
  touch(addresses: Int32Array, count: number): number {
    const memory = this.#memory;
    const last = this.words - 1;
    let seen = 0;
    for (let i = 0; i < count; i += 1) seen ^= this.of(addresses[i] as number).pins;
    for (let i = 0; i < count; i += 1) {
      const address = addresses[i] as number;
      const words = memory[blockOf(address)] as Int32Array;
      const at = wordOf(address);
      seen ^= (words[at] as number) ^ (words[(at + LINE_WORDS) & last] as number);
      seen ^= words[(at + 2 * LINE_WORDS) & last] as number;
    }
    return seen;
  }

  add(flushNumber: number): number {
    const number = this.#free.pop() ?? this.#blocks.length;
    assert(number < BLOCKS_MAX, "rows in memory are bounded far below what places can name");
    const words = this.#spare.pop() ?? new Int32Array(this.words);
    this.#memory[number] = words;
    this.#blocks[number] = new Block(words, flushNumber);
    this.count += 1;
    return number;
  }

  remove(number: number): void {
    const { isShared, words } = this.#blocks[number] as Block;
    if (!isShared && this.#spare.length * this.words < SPARE_WORDS_MAX) this.#spare.push(words);
    this.#blocks[number] = undefined;
    this.#memory[number] = undefined;
    this.#free.push(number);
    this.count -= 1;
  }
}
