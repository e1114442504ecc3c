import { LEVEL_2_VALUE_BYTES_MAX, rulesAt, type Slot } from "../../base/index.ts";
import { type FutureLengths, NUMBER_BYTES_MAX } from "../../execution/commands/index.ts";
import type { ReplicaView } from "./types.ts";

/**
 * Returns the length of a key's value in the applied state.
 *
 * The result must be undefined if the length is unknown, or if the value may be replaced in a way that this leader has
 * not counted. That happens when an earlier leader's entries are not applied yet, or when `hasPendingRename` is true:
 * an unapplied write, such as RENAME, may give the key another key's value.
 *
 * Above format level 1 the result is only an estimate, and need not follow these rules.
 */
export type AppliedLengthOf = (slot: Slot, key: Uint8Array, hasPendingRename: boolean) => number | undefined;

export const appliedLengthsIn =
  (replica: ReplicaView): AppliedLengthOf =>
  (slot, key, hasPendingRename) => {
    const { applied, level, keyspace } = replica.stateMachine;
    // Above format level 1, a replica loads rows for one command at a time, so a low estimate does little harm.
    if (rulesAt(level).appliesCommandByCommand) return keyspace.lengthOf(slot, key) ?? 0;
    // At level 1, a replica loads all rows of an entry at once, so the result must never be too low.
    const hasAppliedEarlierTerms = applied.term === replica.term;
    return hasAppliedEarlierTerms && !hasPendingRename ? keyspace.lengthOf(slot, key) : undefined;
  };

/**
 * Computes an upper bound on the length that a value will have when a new write is applied. The leader needs it to
 * estimate the write's cost, because an APPEND, for example, may copy the whole value.
 *
 * The leader's unapplied writes will run first. Each of them lengthens a value by at most its own size plus its
 * `growthOf`. The bound is therefore the applied length plus the sum of those bytes.
 */
export class ValueLengthBounds implements FutureLengths {
  readonly #appliedLengthOf: AppliedLengthOf;
  readonly #cumulativeBytes: () => number;
  /** The value of `cumulativeBytes` up to which all writes have been applied or lost. */
  #resolvedBytes = 0;
  /** The value of `cumulativeBytes` when the last write arrived that may move values between keys. */
  #movedAt = -1;

  /** `cumulativeBytes` returns the total size of all writes so far, plus their `growthOf`. It never decreases. */
  constructor(appliedLengthOf: AppliedLengthOf, cumulativeBytes: () => number) {
    this.#appliedLengthOf = appliedLengthOf;
    this.#cumulativeBytes = cumulativeBytes;
  }

  maxLengthOf(slot: Slot, key: Uint8Array): number {
    const appliedLength = this.#appliedLengthOf(slot, key, this.#movedAt >= this.#resolvedBytes);
    if (appliedLength === undefined) return LEVEL_2_VALUE_BYTES_MAX;
    // A short INCRBYFLOAT can produce hundreds of digits, so every value is assumed to be as long as the longest
    // number.
    return Math.min(
      LEVEL_2_VALUE_BYTES_MAX,
      Math.max(appliedLength, NUMBER_BYTES_MAX) + this.#cumulativeBytes() - this.#resolvedBytes,
    );
  }

  onValueMove(): void {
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
