import { NO_POLL_ID } from "../../execution/state-machine/index.ts";

/** A client that was offered elements must take them within this time. Then they are offered to other clients. */
const OFFER_TIMEOUT_MS = 2_000;
/**
 * The most offers that one key has at a time. Each taken offer makes room for the next, so a crowd is woken as fast as
 * the shard serves it, and a search among the offers is short.
 */
export const OFFERS_MAX = 512;

/** Elements that have been offered to one client. They are offered to no other until they are taken. */
interface Offer {
  readonly pollId: number;
  countMax: number;
  readonly offeredMs: number;
}

/**
 * The offers of one key that have not been taken yet.
 *
 * The log does not say which client a pop came from, so each pop ends the oldest offer. If the pop has overtaken that
 * offer's client, two clients have in effect swapped their offers. That matters only if the overtaken client declines.
 */
export class Offers {
  /** Oldest first. */
  readonly #open: Offer[] = [];
  /** The ids of offers that a pop has ended while later ones were open, and when they were made. Oldest first. */
  readonly #perhapsSwapped: Map<number, number> = new Map();
  #elements = 0;

  get size(): number {
    return this.#open.length;
  }

  /** The number of elements in all offers. */
  get elements(): number {
    return this.#elements;
  }

  add(pollId: number, countMax: number, offeredMs: number): void {
    if (this.#open.length === 0) this.#perhapsSwapped.clear();
    this.#open.push({ pollId, countMax, offeredMs });
    this.#elements += countMax;
  }

  /** A blocking command has taken elements. */
  onTaken(): void {
    const taken = this.#remove(0);
    if (taken !== undefined && this.#open.length > 0) this.#perhapsSwapped.set(taken.pollId, taken.offeredMs);
  }

  /** `mayHaveTaken` says that clients of this key also release offers that they have used. */
  release(pollId: number, mayHaveTaken: boolean): void {
    const at = pollId === NO_POLL_ID ? 0 : this.#open.findIndex((offer) => offer.pollId === pollId);
    if (at >= 0) this.#remove(at);
    else if (this.#perhapsSwapped.delete(pollId) && !mayHaveTaken) this.onTaken();
  }

  /** Other commands may have removed elements that were on offer. The latest offers shrink or disappear. */
  shrinkTo(count: number): void {
    for (let last = this.#open.at(-1); last !== undefined && this.#elements > count; last = this.#open.at(-1)) {
      const less = Math.min(last.countMax, this.#elements - count);
      last.countMax -= less;
      this.#elements -= less;
      if (last.countMax === 0) this.#open.pop();
    }
  }

  /** Returns whether any offer has expired. */
  expire(nowMs: number): boolean {
    const untilMs = nowMs - OFFER_TIMEOUT_MS;
    for (const [pollId, offeredMs] of this.#perhapsSwapped) {
      if (offeredMs > untilMs) break;
      this.#perhapsSwapped.delete(pollId);
    }
    const before = this.#open.length;
    while ((this.#open[0]?.offeredMs ?? Number.POSITIVE_INFINITY) <= untilMs) this.#remove(0);
    return this.#open.length < before;
  }

  #remove(at: number): Offer | undefined {
    const offer = at === 0 ? this.#open.shift() : this.#open.splice(at, 1)[0];
    this.#elements -= offer?.countMax ?? 0;
    return offer;
  }
}
