import { addressOf, type Block, wordOf } from "./arena.ts";
import { HAS_EXPIRY, REMOVED, USED } from "./entry.ts";
import type { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import type { KeyIndexes } from "./key-indexes.ts";
import type { RowArena } from "./row-arena.ts";
import {
  At,
  DELETED,
  expiryAt,
  FIRST_WORD,
  Flag,
  GONE,
  HEAD_WORDS,
  keyBytesAt,
  kindIn,
  sizeAt,
  slotIn,
} from "./row-layout.ts";

/** A page with fewer live words than this part is worth emptying, ... */
const SPARSE = 0.6;
/** ... and with fewer than this before any other is. */
const VERY_SPARSE = 0.25;
/** While the cache takes less than this part of what it may, only the latter are: moving rows costs more than memory that nobody needs. */
const LOW_OCCUPANCY = 0.5;

/** A row that is written displaces another, which is moved once or twice before it goes. */
const MOVES_PER_ROW = 3;

/** Sparse pages are looked for when more than one in so many is new. */
const RESCAN_DIVISOR = 512;

/** Moving a row or letting it go takes so many times as long as stepping over it, ... */
const ROW_COST = 8;
/** ... and copying so many of its words takes as long as that. */
const WORDS_PER_COST = 64;

/**
 * Makes room: goes over pages and gives them up, when it has moved the rows that were used since it last came by, and has let
 * go of the others. While the cache is within its limit only pages with little in them are emptied.
 */
export class Evictor {
  readonly #arena: RowArena;
  readonly #keyIndexes: KeyIndexes;
  readonly #key: KeyHash;
  /** Whether keys that are not in memory may be remembered. */
  readonly #keyIndexHasCapacity: () => boolean;
  /** The page that is being emptied, and how far that has come. */
  #victim: Block | undefined;
  #number = -1;
  #at = 0;
  /** The cache is over its limit. */
  #evicting = false;
  #hand = 0;
  /** Of the pages, when the sparse ones were looked for. */
  #version = -1;
  #sparse: number[] = [];
  #verySparse: number[] = [];
  /** Pages may have rows of dead homes, which still count as live. */
  #sweeping = false;
  /** The page that was swept last, and the one that ends the round. */
  #swept = 0;
  #sweepEnd = 0;

  /** `key`: is used for rows that go. */
  constructor(arena: RowArena, keyIndexes: KeyIndexes, key: KeyHash, keyIndexHasCapacity: () => boolean) {
    this.#arena = arena;
    this.#keyIndexes = keyIndexes;
    this.#key = key;
    this.#keyIndexHasCapacity = keyIndexHasCapacity;
  }

  /**
   * A home has died: its rows are anywhere. The round goes on from where it is, so that it comes to every page, however
   * often homes die.
   */
  onKeyIndexDropped(): void {
    this.#sweeping = this.#arena.end > 0;
    this.#sweepEnd = this.#swept;
  }

  /**
   * As long as it takes to move so many small rows, and some for each that was written since: else pages would gather
   * while more is written than one pass can tidy. True: there is more to do.
   */
  run(rowsMax: number, cacheBytesMax: number): boolean {
    const { written } = this.#arena;
    let left = (rowsMax + MOVES_PER_ROW * written.rows) * ROW_COST + (MOVES_PER_ROW * written.words) / WORDS_PER_COST;
    written.rows = 0;
    written.words = 0;
    while (left > 0) {
      // In turn: while homes die all the time, the cache has to keep to its limit, too.
      if (this.#sweeping) left -= this.#sweep();
      if (this.#victim !== undefined || this.#choose(cacheBytesMax)) left -= this.#empty(this.#victim as Block, left);
      else if (!this.#sweeping) return false;
    }
    return true;
  }

  /** Looks for rows of dead homes in the next page. Returns what it cost, like all that `run` calls. */
  #sweep(): number {
    const arena = this.#arena;
    const number = (this.#swept + 1) % arena.end;
    const block = arena.find(number);
    let cost = 1;
    if (block !== undefined) {
      const { words } = block;
      for (let at = FIRST_WORD; at < block.top; at += sizeAt(words, at)) {
        cost += 1;
        const gone = ((words[at + At.flags] as number) & GONE) !== 0;
        if (!gone && this.#keyIndexes.of(block, at).dropped) arena.forget(addressOf(number, at));
      }
      if (block.live === 0 && arena.idle(number) === block) arena.remove(number);
    }
    this.#swept = number;
    this.#sweeping = number !== this.#sweepEnd;
    this.forgetKeyIndexes();
    return cost;
  }

  /** A running flush looks at the homes of rows that are gone, too. */
  forgetKeyIndexes(): void {
    if (!this.#sweeping) this.#keyIndexes.forgetDropped((droppedIn) => this.#arena.isFlushed(droppedIn));
  }

  #empty(block: Block, costMax: number): number {
    const { words } = block;
    // Somebody needs its rows now, or a flush has taken it.
    if (this.#arena.idle(this.#number) !== block) {
      this.#victim = undefined;
      return 1;
    }
    let cost = 1;
    while (cost < costMax && this.#at < block.top) {
      const at = this.#at;
      this.#at += sizeAt(words, at);
      cost += 1;
      if (((words[at + At.flags] as number) & GONE) === 0) cost += this.#moveOrDrop(block, addressOf(this.#number, at));
    }
    if (this.#at < block.top) return cost;
    this.#victim = undefined;
    this.#arena.remove(this.#number);
    return cost;
  }

  #moveOrDrop(block: Block, address: number): number {
    const { words } = block;
    const at = wordOf(address);
    const flags = words[at + At.flags] as number;
    const tag = words[at + At.tag] as number;
    const keyIndex = this.#keyIndexes.of(block, at);
    if (keyIndex.dropped) {
      this.#arena.forget(address);
      return 0;
    }
    const { table } = keyIndex;
    let entry = table.seek(slotIn(flags), tag);
    while (table.words[entry + 1] !== address) entry = table.next(tag, entry);
    const isInEngine = block.flushNumber !== this.#arena.active;
    const isUsed = ((table.words[entry] as number) & USED) !== 0;
    let cost = ROW_COST;
    if (isInEngine && kindIn(flags) === DELETED) this.#dropTombstone(keyIndex, entry, words, at);
    else if (isInEngine && this.#evicting && !isUsed) this.#evict(keyIndex, entry, block, at);
    else {
      cost += sizeAt(words, at) / WORDS_PER_COST;
      table.words[entry + 1] = this.#arena.copy(block, at);
      if (this.#evicting) table.words[entry] = (table.words[entry] as number) & ~USED;
    }
    this.#arena.forget(address);
    return cost;
  }

  /** The engine knows by now that there is no row. */
  #dropTombstone({ table, scanning, knownBelow }: KeyIndex, entry: number, words: Int32Array, at: number): void {
    const slot = slotIn(words[at + At.flags] as number);
    if (scanning && slot >= knownBelow) {
      table.words[entry + 1] = this.#fingerprintOf(words, at) | REMOVED;
    } else {
      table.remove(slot, entry);
    }
  }

  /** The engine alone has the row from now on; of a large one first the payload. */
  #evict(keyIndex: KeyIndex, entry: number, block: Block, at: number): void {
    const { table } = keyIndex;
    const { words } = block;
    if (((words[at + At.flags] as number) & Flag.external) !== 0) {
      table.words[entry + 1] = this.#arena.copyHead(block, at);
    } else if (this.#keyIndexHasCapacity()) {
      table.words[entry + 1] = this.#fingerprintOf(words, at) | (expiryAt(words, at) === 0 ? 0 : HAS_EXPIRY);
    } else {
      table.remove(slotIn(words[at + At.flags] as number), entry);
      keyIndex.markIncomplete();
    }
  }

  #fingerprintOf(words: Int32Array, at: number): number {
    this.#key.readWords(words, at + HEAD_WORDS, keyBytesAt(words, at));
    return this.#key.fingerprint;
  }

  /**
   * The next page to empty: one with next to nothing in it; else, while the cache is over its limit, the next one whose rows
   * the engine has, like a clock's hand; else one with little in it.
   */
  #choose(cacheBytesMax: number): boolean {
    const arena = this.#arena;
    // Among many pages a few more or less make no difference, and going over them all takes a while.
    if (arena.version - this.#version > arena.end / RESCAN_DIVISOR) this.#lookForSparse();
    const { cacheBytes } = arena;
    this.#evicting = cacheBytes > cacheBytesMax;
    this.#number = this.#takeSparse(this.#verySparse);
    if (this.#number < 0 && this.#evicting) this.#number = this.#nextInEngine();
    else if (this.#number < 0 && cacheBytes >= cacheBytesMax * LOW_OCCUPANCY)
      this.#number = this.#takeSparse(this.#sparse);
    this.#victim = this.#number < 0 ? undefined : arena.find(this.#number);
    this.#at = FIRST_WORD;
    if (this.#victim !== undefined) return true;
    return this.#evicting && arena.closeClean() && this.#choose(cacheBytesMax);
  }

  /** Empty pages go at once. */
  #lookForSparse(): void {
    const arena = this.#arena;
    this.#version = arena.version;
    this.#sparse = [];
    this.#verySparse = [];
    for (let number = 0; number < arena.end; number += 1) {
      const block = arena.idle(number);
      if (block === undefined) continue;
      if (block.live === 0) arena.remove(number);
      else if (block.live < arena.words * VERY_SPARSE) this.#verySparse.push(number);
      else if (block.live < arena.words * SPARSE) this.#sparse.push(number);
    }
  }

  /** Some may have been emptied since, and their numbers given to others. */
  #takeSparse(numbers: number[]): number {
    for (;;) {
      const number = numbers.pop();
      if (number === undefined) return -1;
      const block = this.#arena.idle(number);
      if (block !== undefined && block.live < this.#arena.words * SPARSE) return number;
    }
  }

  #nextInEngine(): number {
    const { end, active } = this.#arena;
    for (let left = end; left > 0; left -= 1) {
      this.#hand = (this.#hand + 1) % end;
      const block = this.#arena.idle(this.#hand);
      if (block !== undefined && block.flushNumber !== active) return this.#hand;
    }
    return -1;
  }
}
