/**
 * Chooses the numbers of a collection's new pages (docs/formats/values.md). They come from a 32-bit counter in the head
 * row. Until the counter first wraps around, every number is new. After that, a number is looked up before it is used.
 *
 * A page that awaits garbage collection still exists, so its number is occupied. The collector runs as a log operation,
 * so all replicas find the same numbers free.
 */

import { counterStart, coverageProbe, crc32 } from "../../base/index.ts";
import { FIRST_UNSHARED_PAGE } from "./value-id.ts";

/** The highest value of the counter. All page numbers are lower. */
const COUNTER_MAX = 2 ** 32 - 1;
/**
 * The counter wraps around to this number. Lower ones include the reserved numbers, and those of collections that share
 * a claimed id.
 */
const FIRST_REUSED_PAGE = FIRST_UNSHARED_PAGE;
/** A search steps over this many occupied numbers, because the next ones have been fetched already. Then it jumps. */
const STEPS_MAX = 4;
/** Even if nine tenths of all numbers are occupied, the search for one fails with a probability below 10^-40. */
const ATTEMPTS_MAX = 1_024;
/** This is 2^32 divided by the golden ratio. Its multiples spread evenly over all 32-bit numbers. */
export const GOLDEN_STRIDE = 0x9e37_79b9;

/** What a format level decides about page numbers. */
export interface Numbering {
  /** If this is false, lookups are not charged, and the caller must not save a collection that has wrapped around. */
  readonly mayWrap: boolean;
  /** Ends a command that finds no free number. */
  refuse(): never;
}

interface NumberedPages {
  readonly numbering?: Numbering | undefined;
  /** Aborts the command if the answer is not in memory. */
  isFree(number: number): boolean;
}

export class PageCounter {
  nextNumber: number;
  hasWrapped: boolean;
  /** The head row before the command. It seeds the jumps, so that each command tries other places. */
  readonly #head: Uint8Array;
  #jump: number | undefined = undefined;

  constructor(nextNumber: number, hasWrapped: boolean, head: Uint8Array) {
    this.nextNumber = nextNumber;
    this.hasWrapped = hasWrapped;
    this.#head = head;
  }

  /** Returns the first of `count` consecutive free numbers, or undefined if the search fails. */
  take(count: number, pages: NumberedPages): number | undefined {
    // In the simulator, every lap skips the numbers below this one, so that the counter soon meets its own pages.
    const numberMin = pages.numbering?.mayWrap === true ? counterStart("page number", 40, COUNTER_MAX) : 0;
    let first = this.#jump === undefined ? Math.max(this.nextNumber, numberMin) : this.nextNumber;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      if (first + count > COUNTER_MAX) {
        coverageProbe("btree: page numbers wrap around");
        this.hasWrapped = true;
        first = Math.min(Math.max(FIRST_REUSED_PAGE, numberMin), COUNTER_MAX - count);
      }
      let free = this.hasWrapped ? 0 : count;
      while (free < count && pages.isFree(first + free)) free += 1;
      if (free === count) {
        this.nextNumber = first + count;
        return first;
      }
      coverageProbe("btree: page number is occupied");
      first = attempt < STEPS_MAX ? first + free + 1 : this.#nextJump();
    }
    return undefined;
  }

  #nextJump(): number {
    coverageProbe("btree: page numbers jump");
    this.#jump = ((this.#jump ?? crc32(this.#head)) + GOLDEN_STRIDE) >>> 0;
    return FIRST_REUSED_PAGE + (this.#jump % (COUNTER_MAX - FIRST_REUSED_PAGE));
  }
}
