/** A lane is overloaded once its oldest item has waited this long. Clients typically give up after 5 s. */
export const OVERLOAD_MS = 1_000;
/** Under overload, the oldest item gets one of this many turns, so that none starves. */
const TURNS_PER_OLDEST = 4;

/**
 * A queue that is first in, first out, except under overload, when it prefers its newest items (adaptive LIFO; Maurer,
 * "Fail at Scale", 2015). Otherwise all work would go to clients that are just about to give up.
 */
export class Lane<Item> {
  /** The items with their arrival times, oldest first. */
  readonly #waiting: Map<Item, number> = new Map();
  /** The same items, newest last, and some that have left. */
  #stack: Item[] = [];
  #turns = 0;

  get oldest(): Item | undefined {
    return this.#waiting.keys().next().value;
  }

  add(item: Item, nowMs: number): void {
    if (this.#stack.length > 2 * this.#waiting.size) this.#stack = [...this.#waiting.keys()];
    this.#waiting.set(item, nowMs);
    this.#stack.push(item);
  }

  delete(item: Item): void {
    this.#waiting.delete(item);
  }

  /** The lane must not be empty. */
  take(nowMs: number): Item {
    const oldest = this.oldest as Item;
    this.#turns = (this.#turns + 1) % TURNS_PER_OLDEST;
    if (this.#turns === 0 || nowMs - (this.#waiting.get(oldest) as number) < OVERLOAD_MS) {
      this.#waiting.delete(oldest);
      return oldest;
    }
    for (;;) {
      const newest = this.#stack.pop() as Item;
      if (this.#waiting.delete(newest)) return newest;
    }
  }
}
