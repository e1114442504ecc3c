/** What the queue needs to know of a blocked client. */
export interface QueuedClient {
  /** When the client blocked. A client whose node polls again keeps its position. */
  readonly sinceMs: number;
  /** The order of arrival, which breaks ties. */
  readonly number: number;
  /** The most elements that the client takes at a time. */
  readonly countMax: number;
}

/** A block with more clients is split in half. */
const BLOCK_MAX = 256;

export const isBefore = (one: QueuedClient, other: QueuedClient): boolean =>
  one.sinceMs < other.sinceMs || (one.sinceMs === other.sinceMs && one.number < other.number);

const itself = (one: QueuedClient): QueuedClient => one;
const lastOf = (block: readonly QueuedClient[]): QueuedClient => block.at(-1) as QueuedClient;

/** Binary search in a sorted list. */
function countBefore<E>(all: readonly E[], one: QueuedClient, waitingOf: (element: E) => QueuedClient): number {
  let at = 0;
  for (let end = all.length; at < end; ) {
    const middle = (at + end) >>> 1;
    if (isBefore(waitingOf(all[middle] as E), one)) at = middle + 1;
    else end = middle;
  }
  return at;
}

/**
 * Blocked clients in the order in which they blocked, each at most once. Every client leaves and returns once a second,
 * when its node polls again. The queue is a sorted list of small arrays, because a single array would move thousands of
 * clients each time.
 */
export class WaitQueue<T extends QueuedClient> {
  /** No block is empty. */
  readonly #blocks: T[][] = [];
  #countMax = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#blocks[0]?.[0];
  }

  get last(): T | undefined {
    return this.#blocks.at(-1)?.at(-1);
  }

  /** The most elements that all clients take together. */
  get countMax(): number {
    return this.#countMax;
  }

  add(one: T): void {
    const blockAt = this.#blockOf(one);
    const block = this.#blocks[blockAt];
    if (block === undefined) this.#blocks.push([one]);
    else {
      const at = countBefore(block, one, itself);
      if (block[at] === one) return;
      block.splice(at, 0, one);
      if (block.length > BLOCK_MAX) this.#blocks.splice(blockAt + 1, 0, block.splice(BLOCK_MAX / 2));
    }
    this.#size += 1;
    this.#countMax += one.countMax;
  }

  delete(one: T): void {
    const blockAt = this.#blockOf(one);
    const block = this.#blocks[blockAt];
    const at = block === undefined ? 0 : countBefore(block, one, itself);
    if (block?.[at] !== one) return;
    block.splice(at, 1);
    if (block.length === 0) this.#blocks.splice(blockAt, 1);
    this.#size -= 1;
    this.#countMax -= one.countMax;
  }

  /** The block that holds the client or would hold it. */
  #blockOf(one: T): number {
    return Math.max(0, Math.min(countBefore(this.#blocks, one, lastOf), this.#blocks.length - 1));
  }
}
