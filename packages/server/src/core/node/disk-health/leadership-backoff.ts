const DELAY_MS_MIN = 15_000;
const DELAY_MS_MAX = 16 * 60_000;
/** After this long without a fault, the delay is the shortest again. */
const RESET_MS = 60 * 60_000;

/** The delay after a fault until the node takes leaderships again. It doubles with each relapse. */
export class LeadershipBackoff {
  remainingMs = 0;
  #delayMs = 0;
  #faultyMs = Number.NEGATIVE_INFINITY;

  /** True if the shortest delay has passed, and the rest is due to earlier faults. */
  get isProlonged(): boolean {
    return this.remainingMs > 0 && this.#delayMs - this.remainingMs >= DELAY_MS_MIN;
  }

  tick(nowMs: number, isFaulty: boolean): void {
    if (isFaulty) {
      if (nowMs - this.#faultyMs >= RESET_MS) this.#delayMs = DELAY_MS_MIN;
      else if (this.remainingMs === 0) this.#delayMs = Math.min(2 * this.#delayMs, DELAY_MS_MAX);
      this.#faultyMs = nowMs;
    }
    this.remainingMs = Math.max(0, this.#faultyMs + this.#delayMs - nowMs);
  }
}
