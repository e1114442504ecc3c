import { counterStart } from "../base/index.ts";

/**
 * Each start of a node uses its own range of numbers, because a peer may still reply to a request of an earlier
 * process. The numbers wrap around within their range, after a week at 100,000 per second, and the ranges repeat after
 * 131,072 starts. Both happen long after any reply.
 */
const NUMBERS_PER_BOOT = 2 ** 36;
const BOOTS = 2 ** 17;

export const bootOf = (number: number): number => Math.floor(number / NUMBERS_PER_BOOT);

/**
 * Generates ids for proposals, ReadIndex rounds and forwarded requests that are unique across restarts of the node.
 * An id is never 0. Ids that are compared by order need an instance of their own, which is used too rarely to wrap.
 */
export class UniqueNumbers {
  readonly #boot: number;
  #number: number;

  constructor(bootCounter: number, used: number = counterStart("request id", 500, NUMBERS_PER_BOOT)) {
    this.#boot = bootCounter % BOOTS;
    this.#number = used;
  }

  next(): number {
    this.#number = this.#number + 1 < NUMBERS_PER_BOOT ? this.#number + 1 : 1;
    return this.#boot * NUMBERS_PER_BOOT + this.#number;
  }
}
