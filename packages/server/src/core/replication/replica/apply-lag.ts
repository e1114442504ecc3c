import type { CommittedEntries } from "./committed-entries.ts";

/**
 * A replica begins to lag when it needs longer than `begin` to apply its committed entries, because as a leader it could
 * not serve before that. The lag ends at a lower value, so that the state does not change with every estimate.
 */
export const APPLY_LAG_MS = { begin: 1_000, end: 500 } as const;
/** An estimate needs this much work. Before that, one read from the engine could look like a standstill. */
const MEASURED_MS_MIN = 200;
/** The weight of a measurement falls by a factor of e in this time. */
const MEMORY_MS = 2_000;

/**
 * Estimates how long a replica needs to apply its committed entries, from their size and its recent rate. The rate
 * includes all waiting, such as for rows, for a flush and for the node's other replicas.
 */
export class ApplyLag {
  /** The estimate if the replica lags, and otherwise 0. */
  ms = 0;
  #measuredMs = 0;
  #measuredBytes = 0;
  /** The time and `CommittedEntries.appliedBytes` at the last tick. The time is undefined if no entry was waiting. */
  #lastMs: number | undefined;
  #lastAppliedBytes = 0;

  tick(
    { length, bytes, appliedBytes }: Pick<CommittedEntries, "length" | "bytes" | "appliedBytes">,
    nowMs: number,
  ): void {
    if (length === 0) return this.reset();
    if (this.#lastMs !== undefined) {
      const weight = Math.exp((this.#lastMs - nowMs) / MEMORY_MS);
      this.#measuredMs = weight * this.#measuredMs + nowMs - this.#lastMs;
      this.#measuredBytes = weight * this.#measuredBytes + appliedBytes - this.#lastAppliedBytes;
    }
    this.#lastMs = nowMs;
    this.#lastAppliedBytes = appliedBytes;
    if (this.#measuredMs < MEASURED_MS_MIN) return;
    // A replica that has applied nothing counts as about to finish its first entry.
    const estimateMs = (this.#measuredMs * bytes) / Math.max(this.#measuredBytes, bytes / length);
    this.ms = estimateMs > (this.ms > 0 ? APPLY_LAG_MS.end : APPLY_LAG_MS.begin) ? Math.ceil(estimateMs) : 0;
  }

  reset(): void {
    this.ms = 0;
    this.#measuredMs = 0;
    this.#measuredBytes = 0;
    this.#lastMs = undefined;
  }
}
