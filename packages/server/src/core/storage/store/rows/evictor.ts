import { addressOf, type Block, wordOf } from "./block-pool.ts";
import { HAS_EXPIRY, REMOVED, USED } from "./key-entry.ts";
import type { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import type { KeyIndexes } from "./key-indexes.ts";
import { NO_FLUSH, type RowArena } from "./row-arena.ts";
import {
  DELETED,
  expiryAt,
  FIRST_WORD,
  Flag,
  HEADER_WORDS,
  keyBytesAt,
  kindIn,
  partitionAt,
  REPLACED,
  sizeAt,
  slotIn,
  Word,
} from "./row-layout.ts";

/** A block is worth compacting if less than this share of it is live. */
const SPARSE = 0.6;
/** A block is compacted before all others if less than this share of it is live. */
const VERY_SPARSE = 0.25;
/**
 * While the cache uses less than this share of its limit, only very sparse blocks are compacted. Moving rows would cost
 * more than the unused memory is worth.
 */
const LOW_OCCUPANCY = 0.5;

/**
 * The number of row moves that each newly written row pays for. The new row displaces another, which is moved once or
 * twice before it is evicted.
 */
const MOVES_PER_ROW = 3;

/** The search for sparse blocks is repeated when about this share of the blocks has changed. */
const RESCAN_SHARE = 1 / 512;

/** Work is measured in units of skipping one row. Moving or evicting a row costs this many units. */
const ROW_COST = 8;
/** Copying this many words costs one unit. */
const WORDS_PER_COST = 64;

/**
 * Keeps the row cache within its limit, and compacts fragmented blocks. Memory is freed only in whole blocks, so the
 * evictor chooses a victim block and empties it:
 * - While the cache is over its limit, it uses the CLOCK algorithm. Rows that were accessed since its last visit move
 *   to another block, and the others are evicted.
 * - Within the limit, it chooses only sparse blocks, whose rows are mostly replaced, and moves all of their live rows.
 *
 * It also sweeps all blocks for the rows of cleared or dropped databases.
 */
export class Evictor {
  readonly #arena: RowArena;
  readonly #keyIndexes: KeyIndexes;
  readonly #key: KeyHash;
  /** The block that is being emptied, with its number and the next word to visit. */
  #victim: Block | undefined;
  #victimNumber = -1;
  #victimWord = 0;
  /** True if the cache is over its limit. */
  #evicting = false;
  /** The CLOCK hand: the number of the block that was last considered for eviction. */
  #hand = 0;
  /** `RowArena.changeCount` at the last search for sparse blocks. */
  #changeCountAtSearch = -1;
  #sparse: number[] = [];
  #verySparse: number[] = [];
  /** True while blocks may hold rows of dropped key indexes that still count as live. */
  #sweeping = false;
  /** The block that was swept last, and the block at which the sweep ends. */
  #swept = 0;
  #sweepEnd = 0;

  /** The evictor overwrites `key` to compute the fingerprints of evicted rows. */
  constructor(arena: RowArena, keyIndexes: KeyIndexes, key: KeyHash) {
    this.#arena = arena;
    this.#keyIndexes = keyIndexes;
    this.#key = key;
  }

  /**
   * Schedules a sweep of all blocks for the rows of a dropped key index. A running sweep continues from its position,
   * so it reaches every block however often indexes are dropped.
   */
  onKeyIndexDropped(): void {
    this.#sweeping = this.#arena.blockNumberEnd > 0;
    this.#sweepEnd = this.#swept;
  }

  /**
   * Does the work of moving `rowsMax` small rows, plus an allowance for the rows written since the last call. Without
   * the allowance, blocks would pile up under heavy writes. Returns true if work remains.
   */
  run(rowsMax: number, cacheBytesMax: number): boolean {
    const { written } = this.#arena;
    let left = (rowsMax + MOVES_PER_ROW * written.rows) * ROW_COST + (MOVES_PER_ROW * written.words) / WORDS_PER_COST;
    written.rows = 0;
    written.words = 0;
    while (left > 0) {
      // Alternate with the sweep, so that the cache keeps its limit even if indexes are dropped all the time.
      if (this.#sweeping) left -= this.#sweep();
      if (this.#victim !== undefined || this.#chooseVictim(cacheBytesMax))
        left -= this.#emptyVictim(this.#victim as Block, left);
      else if (!this.#sweeping) return false;
    }
    return true;
  }

  /** Releases the rows of dropped key indexes in the next block. Returns the cost, as `#emptyVictim` does. */
  #sweep(): number {
    const arena = this.#arena;
    const number = (this.#swept + 1) % arena.blockNumberEnd;
    const block = arena.blockByNumber(number);
    let cost = 1;
    if (block !== undefined) {
      const { words } = block;
      for (let at = FIRST_WORD; at < block.top; at += sizeAt(words, at)) {
        cost += 1;
        const gone = ((words[at + Word.flags] as number) & REPLACED) !== 0;
        if (!gone && this.#keyIndexes.of(block, at).dropped) arena.release(addressOf(number, at));
      }
      if (block.liveWords === 0 && arena.movableBlock(number) === block) arena.remove(number);
    }
    this.#swept = number;
    this.#sweeping = number !== this.#sweepEnd;
    this.forgetKeyIndexes();
    return cost;
  }

  /** Forgets dropped key indexes once neither the sweep nor a flush in flight can look them up. */
  forgetKeyIndexes(): void {
    if (!this.#sweeping) this.#keyIndexes.forgetDropped((droppedIn) => this.#arena.isFlushed(droppedIn));
  }

  /** Moves or evicts the victim's rows until `costMax` is used up, and frees the block at its end. Returns the cost. */
  #emptyVictim(block: Block, costMax: number): number {
    const { words } = block;
    // The block has been pinned or frozen since it was chosen.
    if (this.#arena.movableBlock(this.#victimNumber) !== block) {
      this.#victim = undefined;
      return 1;
    }
    let cost = 1;
    while (cost < costMax && this.#victimWord < block.top) {
      const at = this.#victimWord;
      this.#victimWord += sizeAt(words, at);
      cost += 1;
      if (((words[at + Word.flags] as number) & REPLACED) === 0)
        cost += this.#moveOrDrop(block, addressOf(this.#victimNumber, at));
    }
    if (this.#victimWord < block.top) return cost;
    this.#victim = undefined;
    this.#arena.remove(this.#victimNumber);
    return cost;
  }

  #moveOrDrop(block: Block, address: number): number {
    const { words } = block;
    const at = wordOf(address);
    const flags = words[at + Word.flags] as number;
    const hashCode = words[at + Word.hashCode] as number;
    const keyIndex = this.#keyIndexes.of(block, at);
    if (keyIndex.dropped) {
      this.#arena.release(address);
      return 0;
    }
    const { table } = keyIndex;
    let entry = table.seek(partitionAt(words, at), hashCode);
    while (table.words[entry + 1] !== address) entry = table.next(hashCode, entry);
    const isInEngine = block.flushNumber !== this.#arena.nextFlushNumber;
    const isUsed = ((table.words[entry] as number) & USED) !== 0;
    let cost = ROW_COST;
    if (isInEngine && kindIn(flags) === DELETED) this.#dropTombstone(keyIndex, entry, block, at);
    else if (isInEngine && this.#evicting && !isUsed) this.#evict(keyIndex, entry, block, at);
    else {
      cost += sizeAt(words, at) / WORDS_PER_COST;
      table.words[entry + 1] = this.#arena.copy(block, at);
      if (this.#evicting) table.words[entry] = (table.words[entry] as number) & ~USED;
    }
    this.#arena.release(address);
    return cost;
  }

  /** Removes a tombstone that has been flushed. While the key index is being loaded, a cold entry takes its place. */
  #dropTombstone(keyIndex: KeyIndex, entry: number, { words, flushNumber }: Block, at: number): void {
    const { table } = keyIndex;
    // Other tombstones only cache that a lookup has found nothing.
    if (flushNumber !== NO_FLUSH) keyIndex.countDeletion(partitionAt(words, at), words[at + Word.hashCode] as number);
    if (keyIndex.isLoading(slotIn(words[at + Word.flags] as number))) {
      table.words[entry + 1] = this.#addColdRecord(keyIndex, words, at, REMOVED);
    } else {
      table.remove(partitionAt(words, at), entry);
    }
  }

  /** Evicts a row. A large row first loses only its payload, and keeps its metadata until the next visit. */
  #evict(keyIndex: KeyIndex, entry: number, block: Block, at: number): void {
    const { table } = keyIndex;
    const { words } = block;
    if (((words[at + Word.flags] as number) & Flag.external) !== 0) {
      table.words[entry + 1] = this.#arena.copyMetadata(block, at);
    } else if (!this.#keyIndexes.isFull || (keyIndex.coldRecords.hasFree && !this.#keyIndexes.mustShrink)) {
      table.words[entry + 1] = this.#addColdRecord(keyIndex, words, at, expiryAt(words, at) === 0 ? 0 : HAS_EXPIRY);
    } else {
      table.remove(partitionAt(words, at), entry);
      keyIndex.omit(partitionAt(words, at), words[at + Word.hashCode] as number);
    }
  }

  #addColdRecord({ coldRecords }: KeyIndex, words: Int32Array, at: number, flags: number): number {
    this.#key.setWords(words, at + HEADER_WORDS, keyBytesAt(words, at));
    return coldRecords.add(this.#key, words[at + Word.length] as number, flags);
  }

  /**
   * Chooses the next block to empty. Very sparse blocks come first. Then, while the cache is over its limit, comes the
   * next flushed block under the clock hand, and otherwise a sparse block.
   */
  #chooseVictim(cacheBytesMax: number): boolean {
    const arena = this.#arena;
    // The search visits every block, so repeat it only after a significant share of them has changed.
    if (arena.changeCount - this.#changeCountAtSearch > arena.blockNumberEnd * RESCAN_SHARE) this.#lookForSparse();
    const { cacheBytes } = arena;
    this.#evicting = cacheBytes > cacheBytesMax;
    this.#victimNumber = this.#takeSparse(this.#verySparse);
    if (this.#victimNumber < 0 && this.#evicting) this.#victimNumber = this.#advanceClockHand();
    else if (this.#victimNumber < 0 && cacheBytes >= cacheBytesMax * LOW_OCCUPANCY)
      this.#victimNumber = this.#takeSparse(this.#sparse);
    this.#victim = this.#victimNumber < 0 ? undefined : arena.blockByNumber(this.#victimNumber);
    this.#victimWord = FIRST_WORD;
    if (this.#victim !== undefined) return true;
    return this.#evicting && arena.closeCacheBlock() && this.#chooseVictim(cacheBytesMax);
  }

  /** Lists the sparse blocks, and frees the empty ones at once. */
  #lookForSparse(): void {
    const arena = this.#arena;
    this.#changeCountAtSearch = arena.changeCount;
    this.#sparse = [];
    this.#verySparse = [];
    for (let number = 0; number < arena.blockNumberEnd; number += 1) {
      const block = arena.movableBlock(number);
      if (block === undefined) continue;
      if (block.liveWords === 0) arena.remove(number);
      else if (this.#wordsToKeep(block) < arena.blockWords * VERY_SPARSE) this.#verySparse.push(number);
      else if (this.#wordsToKeep(block) < arena.blockWords * SPARSE) this.#sparse.push(number);
    }
  }

  /** Flushed tombstones do not count, so that deleted keys free their memory even if the cache is not full. */
  #wordsToKeep({ liveWords, tombstoneWords, flushNumber }: Block): number {
    return this.#arena.isFlushed(flushNumber) ? liveWords - tombstoneWords : liveWords;
  }

  /** Takes a block that is still sparse. Listed blocks may have been freed, and their numbers reused. */
  #takeSparse(numbers: number[]): number {
    for (;;) {
      const number = numbers.pop();
      if (number === undefined) return -1;
      const block = this.#arena.movableBlock(number);
      if (block !== undefined && this.#wordsToKeep(block) < this.#arena.blockWords * SPARSE) return number;
    }
  }

  #advanceClockHand(): number {
    const { blockNumberEnd, nextFlushNumber } = this.#arena;
    for (let left = blockNumberEnd; left > 0; left -= 1) {
      this.#hand = (this.#hand + 1) % blockNumberEnd;
      const block = this.#arena.movableBlock(this.#hand);
      if (block !== undefined && block.flushNumber !== nextFlushNumber) return this.#hand;
    }
    return -1;
  }
}
