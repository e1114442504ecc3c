/**
 * A cached clock for the arrival time of requests, because reading the real clock costs more than routing a request.
 * The cache is cleared at the start and at the end of each event-loop iteration. A time can therefore be too early by
 * the length of one iteration.
 */
export class ArrivalClock {
  readonly #monotonicMs: () => number;
  #nowMs: number | undefined;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** A monotonic time. */
  nowMs(): number {
    this.#nowMs ??= this.#monotonicMs();
    return this.#nowMs;
  }

  /** The node calls this at the start and at the end of each iteration, so that later requests get a new time. */
  invalidate(): void {
    this.#nowMs = undefined;
  }
}
