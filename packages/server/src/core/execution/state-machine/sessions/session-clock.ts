import { ByteReader, ByteWriter, SESSION_STEP_MS_MAX } from "../../../base/index.ts";

/**
 * The clock by which clients' sessions age. It follows log time in limited steps. Otherwise a single entry from a
 * leader whose clock is an hour ahead would expire all sessions at once.
 */
export class SessionClock {
  nowMs: number;
  /** The log time at which the clock was last advanced. */
  #seenMs: number;

  constructor(logTimeMs: number, nowMs: number = logTimeMs) {
    this.#seenMs = logTimeMs;
    this.nowMs = nowMs;
  }

  /** The caller passes log times that never go back, except through `rebase`. */
  follow(logTimeMs: number): void {
    this.nowMs += Math.min(logTimeMs - this.#seenMs, SESSION_STEP_MS_MAX);
    this.#seenMs = logTimeMs;
  }

  /** Continues from a lower log time. The clock's own time stays, so no session becomes younger. */
  rebase(logTimeMs: number): void {
    this.#seenMs = logTimeMs;
  }

  /**
   * Restarts the clock at log time. This is safe while there are no sessions, and gives every replica the same time
   * without a stored row.
   */
  reset(): void {
    this.nowMs = this.#seenMs;
  }

  encode(): Uint8Array {
    const out = new ByteWriter(16);
    out.u64(this.#seenMs);
    out.u64(this.nowMs);
    return out.copy();
  }

  static decode(row: Uint8Array): SessionClock {
    const input = new ByteReader(row);
    return new SessionClock(input.u64(), input.u64());
  }
}
