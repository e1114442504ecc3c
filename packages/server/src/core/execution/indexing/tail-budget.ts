import type { IndexLimits } from "./limits.ts";

/**
 * Bounds the memory that large documents take on a node, from their read until their tails are on disk. A tail has a
 * share of its own, and only its *excess* counts here. While the budget is full, no index reads a value with pages. A
 * document of any size is thus indexed, but one that is larger than the budget is alone. Only one index at a time fetches
 * the pages of a large document, which stay pinned in the cache until it is read.
 */
export class TailBudget {
  readonly #bytesMax: number;
  readonly #excesses: Map<object, number> = new Map();
  #bytes = 0;
  #fetcher: object | undefined;
  readonly #waiting: Set<{ wake(): void }> = new Set();

  constructor({ allTailsBytes }: IndexLimits) {
    this.#bytesMax = allTailsBytes;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  /** The index that fetches goes on, because it would otherwise lose its pages, and might never get them all. */
  hasRoomFor(index: object): boolean {
    return !this.isFull || this.#fetcher === index;
  }

  /** An index with an excess must write its tail without waiting for this budget. */
  setExcess(index: object, bytes: number): void {
    const before = this.#excesses.get(index) ?? 0;
    if (bytes <= 0 && before === 0) return;
    this.#bytes += Math.max(0, bytes) - before;
    if (bytes > 0) this.#excesses.set(index, bytes);
    else this.#excesses.delete(index);
    this.#wake();
  }

  /** If this returns true, the index must call `endFetch`. */
  beginFetch(index: object): boolean {
    this.#fetcher ??= index;
    return this.#fetcher === index;
  }

  endFetch(index: object): void {
    if (this.#fetcher !== index) return;
    this.#fetcher = undefined;
    this.#wake();
  }

  #wake(): void {
    if (this.isFull) return;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.wake();
  }

  wakeWithRoom(index: { wake(): void }): void {
    this.#waiting.add(index);
  }
}
