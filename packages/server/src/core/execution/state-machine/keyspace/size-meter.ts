import type { MeasuredSize } from "../../../storage/store/index.ts";
import type { ShardState } from "../feature.ts";

/** The size after a garbage collection step is used until the next step, but for at most this much log time. */
const STEP_AGE_MS_MAX = 500;

/**
 * Measures the logical bytes of a shard for its leader's reports. `certainBytes` leaves out the slots with unlinked
 * pages, and a busy slot has some at all times except right after a garbage collection step. The size at that moment
 * therefore counts too. Otherwise such a slot could grow without ever causing an eviction.
 */
export class SizeMeter {
  readonly #state: () => ShardState;
  #afterStep: { readonly certainBytes: number; readonly logTimeMs: number } | undefined;

  constructor(state: () => ShardState) {
    this.#state = state;
  }

  measure(): MeasuredSize {
    const { keyspace, ownership, context, applied } = this.#state();
    const size = keyspace.size.measure(ownership.report.foreign, (database) => context.pages.garbage.slotsIn(database));
    const earlier = this.#afterStep;
    if (earlier === undefined || Math.abs(applied.logTimeMs - earlier.logTimeMs) > STEP_AGE_MS_MAX) return size;
    return { ...size, certainBytes: Math.max(size.certainBytes, Math.min(earlier.certainBytes, size.bytes)) };
  }

  onGarbageCollected(): void {
    const { notifier, nowMs } = this.#state().context;
    this.#afterStep = undefined;
    if (notifier.isProposer) this.#afterStep = { certainBytes: this.measure().certainBytes, logTimeMs: nowMs };
  }

  /** The same excess must not be evicted twice. */
  onEvicted(): void {
    this.#afterStep = undefined;
  }
}
