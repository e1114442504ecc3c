import { type Slot, VALUE_BYTES_MAX } from "../../base/index.ts";
import { type FutureLengths, NUMBER_BYTES_MAX } from "../../execution/commands/index.ts";

/**
 * Returns the length of a key's value in the present state, or undefined if it is unknown. `mayMove` says that an
 * unapplied write may give the key another key's value.
 */
export type AppliedLengthOf = (slot: Slot, key: Uint8Array, mayMove: boolean) => number | undefined;

/**
 * Computes an upper bound on the length that a value will have when a newly batched write is applied. The earlier
 * writes that are not applied yet will run first. Each of them lengthens a value by at most its own bytes and its
 * `growth`, so their sum bounds the growth of any value.
 */
export class ValueLengthBounds implements FutureLengths {
  readonly #appliedLengthOf: AppliedLengthOf;
  readonly #cumulativeBytes: () => number;
  #resolvedBytes = 0;
  /** The value of `cumulativeBytes` when the last write arrived that may move values between keys. */
  #movedAt = -1;

  /** `cumulativeBytes` returns the bytes and the `growth` of all writes so far. It never decreases. */
  constructor(appliedLengthOf: AppliedLengthOf, cumulativeBytes: () => number) {
    this.#appliedLengthOf = appliedLengthOf;
    this.#cumulativeBytes = cumulativeBytes;
  }

  longest(slot: Slot, key: Uint8Array): number {
    const appliedLength = this.#appliedLengthOf(slot, key, this.#movedAt >= this.#resolvedBytes);
    if (appliedLength === undefined) return VALUE_BYTES_MAX;
    // A short INCRBYFLOAT can produce hundreds of digits, so every value is assumed to be as long as the longest
    // number.
    return Math.min(
      VALUE_BYTES_MAX,
      Math.max(appliedLength, NUMBER_BYTES_MAX) + this.#cumulativeBytes() - this.#resolvedBytes,
    );
  }

  moves(): void {
    this.#movedAt = this.#cumulativeBytes();
  }

  /**
   * Records that all writes up to this value of `cumulativeBytes` have been applied or never will be. Writes that are
   * dropped without this call keep counting until a later call covers them.
   */
  resolvedUpTo(cumulativeBytes: number): void {
    this.#resolvedBytes = cumulativeBytes;
  }
}
