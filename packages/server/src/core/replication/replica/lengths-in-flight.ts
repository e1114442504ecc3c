import { type Slot, VALUE_BYTES_MAX } from "../../base/index.ts";
import { type FutureLengths, NUMBER_BYTES_MAX } from "../../execution/commands/index.ts";

/**
 * Returns the length of a key's value in the present state, or undefined if it is unknown. `mayMove` says that an
 * unapplied write may give the key another key's value.
 */
export type LengthNow = (slot: Slot, key: Uint8Array, mayMove: boolean) => number | undefined;

/**
 * Bounds the length that a value can have when a write that the leader batches now is applied. All writes that were
 * batched earlier and are not applied yet come in between. Each of them lengthens a value by at most its own bytes and
 * its `growth`, so their sum bounds the growth of any value.
 */
export class LengthsInFlight implements FutureLengths {
  readonly #now: LengthNow;
  readonly #gathered: () => number;
  #settled = 0;
  /** The value of `gathered` when the last write arrived that may move values between keys. */
  #movedAt = -1;

  /** `gathered` returns the bytes and the `growth` of all writes so far. It never decreases. */
  constructor(now: LengthNow, gathered: () => number) {
    this.#now = now;
    this.#gathered = gathered;
  }

  longest(slot: Slot, key: Uint8Array): number {
    const now = this.#now(slot, key, this.#movedAt >= this.#settled);
    if (now === undefined) return VALUE_BYTES_MAX;
    // An INCRBYFLOAT of ten bytes can produce three hundred digits, but a further one cannot produce more.
    return Math.min(VALUE_BYTES_MAX, Math.max(now, NUMBER_BYTES_MAX) + this.#gathered() - this.#settled);
  }

  moves(): void {
    this.#movedAt = this.#gathered();
  }

  /**
   * All writes up to this value of `gathered` have been applied or never will be. Writes that were dropped without a
   * call of this method count until a later call.
   */
  settled(gathered: number): void {
    this.#settled = gathered;
  }
}
