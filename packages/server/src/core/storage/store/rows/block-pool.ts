import { assert, FLUSH_BYTES } from "../../../base/index.ts";
import { type BlockMemory, FIRST_WORD } from "./row-layout.ts";

/** A block has 256 KiB. This is the most memory that a view of one small value can keep alive. */
export const BLOCK_WORDS = 65_536;
/**
 * A row's address is its block number, followed by its offset in the block in 8-byte units. An address has 31 bits, so
 * that V8 keeps it as a small integer. That is enough for 16 GiB.
 */
const OFFSET_BITS = 15;
const BLOCKS_MAX = 2 ** 16;

/** The size of a CPU cache line. */
const LINE_WORDS = 16;

/** See `StoreOptions.overwritesFreedBlocks`. */
const FREED_BYTE = 0xdd;

export const blockOf = (address: number): number => address >>> OFFSET_BITS;
export const wordOf = (address: number): number => (address & ((1 << OFFSET_BITS) - 1)) << 1;
export const addressOf = (blockNumber: number, word: number): number => (blockNumber << OFFSET_BITS) | (word >> 1);

/** A piece of memory that is filled with rows from its start (bump allocation), and is freed as a whole. */
export class Block implements BlockMemory {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** The buffer of both views. It is cached because the `buffer` getter of a typed array calls into the runtime. */
  readonly buffer: ArrayBufferLike;
  /** The payloads that have their own buffer. Their rows store an index into this array. */
  readonly external: (Uint8Array | undefined)[] = [];
  /** The word at which the next row is written. */
  top: number = FIRST_WORD;
  /** The size of the live rows, which are those that a key index still points to. */
  liveWords = 0;
  /** The part of `liveWords` in tombstones that were written to the memtable. */
  tombstoneWords = 0;
  /** The number of pins that keep the block in memory. */
  pins = 0;
  /** True if replies, which are sent later, may reference the block's memory. */
  isShared = false;
  /** The number of the flush that writes the block's rows, or 0 if they need no flush (see `RowArena`). */
  flushNumber: number;
  /** Unlike the block's number, this is never reused. The pool sets it. */
  serial = 0;

  constructor(words: Int32Array, flushNumber: number) {
    this.words = words;
    this.buffer = words.buffer;
    this.bytes = new Uint8Array(this.buffer);
    this.flushNumber = flushNumber;
  }
}

/**
 * Allocates blocks and finds them by number. The memory of a freed block is reused, unless replies may still reference
 * it. Allocating new memory for every block would trigger full garbage collections in V8.
 */
export class BlockPool {
  readonly blockWords: number;
  readonly #blocks: (Block | undefined)[] = [];
  /** The words of each block, by block number. This saves `touch` one dependent load. */
  readonly #memory: (Int32Array | undefined)[] = [];
  /** The unused block numbers. */
  readonly #free: number[] = [];
  /** The memory of freed blocks. It is not zeroed. */
  readonly #spare: Int32Array[] = [];
  readonly #spareWordsMax: number;
  readonly #overwritesFreed: boolean;
  count = 0;
  /** The number of blocks that have ever been added. */
  added = 0;

  constructor(words: number, spareBytesMax: number = FLUSH_BYTES, overwritesFreed = false) {
    this.#overwritesFreed = overwritesFreed;
    this.#spareWordsMax = spareBytesMax / 4;
    this.blockWords = words;
  }

  /** An upper bound of all block numbers, exclusive. */
  get blockNumberEnd(): number {
    return this.#blocks.length;
  }

  blockAt(address: number): Block {
    return this.#blocks[blockOf(address)] as Block;
  }

  blockByNumber(number: number): Block | undefined {
    return this.#blocks[number];
  }

  /** Loads the rows at `count` addresses into the CPU cache, with their block objects. See `CpuCachePrefetcher`. */
  touch(addresses: Int32Array, count: number): number {
    const memory = this.#memory;
    const last = this.blockWords - 1;
    let seen = 0;
    for (let i = 0; i < count; i += 1) seen ^= this.blockAt(addresses[i] as number).pins;
    for (let i = 0; i < count; i += 1) {
      const address = addresses[i] as number;
      const words = memory[blockOf(address)] as Int32Array;
      const at = wordOf(address);
      seen ^= (words[at] as number) ^ (words[(at + LINE_WORDS) & last] as number);
      seen ^= words[(at + 2 * LINE_WORDS) & last] as number;
    }
    return seen;
  }

  /** Returns memory that is not zeroed. The key index grows with it too, so the rows that it displaces leave no garbage. */
  takeMemory(words: number): Int32Array {
    return (words === this.blockWords ? this.#spare.pop() : undefined) ?? new Int32Array(words);
  }

  /** Allocates a block and returns its number. */
  add(flushNumber: number): number {
    return this.insert(new Block(this.takeMemory(this.blockWords), flushNumber));
  }

  /** Returns the number that the block gets. */
  insert(block: Block): number {
    const number = this.#free.pop() ?? this.#blocks.length;
    assert(number < BLOCKS_MAX, "the arena stays within its address range");
    this.#memory[number] = block.words;
    this.#blocks[number] = block;
    block.serial = this.added;
    this.added += 1;
    this.count += 1;
    return number;
  }

  remove(number: number): void {
    const { isShared, words, bytes } = this.#blocks[number] as Block;
    if (!isShared && this.#overwritesFreed) bytes.fill(FREED_BYTE);
    if (!isShared && this.#spare.length * this.blockWords < this.#spareWordsMax) this.#spare.push(words);
    this.#blocks[number] = undefined;
    this.#memory[number] = undefined;
    this.#free.push(number);
    this.count -= 1;
  }
}
