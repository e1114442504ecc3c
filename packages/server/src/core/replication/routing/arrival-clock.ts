/**
 * The arrival time of requests. The clock is read once for all requests between two event-loop iterations, or within
 * one, because reading it for each costs more than routing the request. A time can therefore be too early by the length
 * of one iteration.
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
