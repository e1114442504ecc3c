/**
 * Each start of a node uses its own range of numbers, because a peer may still reply to a request of an earlier
 * process. A range lasts for a week at 100,000 numbers per second. The ranges repeat after 131,072 starts, long after
 * any such reply.
 */
const NUMBERS_PER_BOOT = 2 ** 36;
const BOOTS = 2 ** 17;

/** Generates ids for proposals, ReadIndex rounds and forwarded requests that are unique across restarts of the node. */
export class UniqueNumbers {
  readonly #boot: number;
  #number = 0;

  constructor(bootCounter: number) {
    this.#boot = bootCounter % BOOTS;
  }

  next(): number {
    this.#number += 1;
    return this.#boot * NUMBERS_PER_BOOT + this.#number;
  }
}
