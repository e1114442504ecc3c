/** The meter reports after this much work, which takes about a millisecond. */
const STEP_BYTES: number = 1024 * 1024;

/**
 * Calls back at intervals while a long command blocks the event loop, so that the node can tell its peers that it is
 * still alive. Code that runs for long without returning to the event loop must add its work here. The meter counts
 * bytes instead of time, because reading the clock for every row would cost as much as finding the row.
 */
export class WorkMeter {
  readonly #onStep: ((upcomingBytes: number) => void) | undefined;
  readonly #stepBytes: number;
  #leftBytes: number;

  /** `onStep` gets the last amount that was added. It must not touch rows, because a command is running. */
  constructor(onStep?: (upcomingBytes: number) => void, stepBytes: number = STEP_BYTES) {
    this.#onStep = onStep;
    this.#stepBytes = stepBytes;
    this.#leftBytes = stepBytes;
  }

  /** Adds work that is about to be done, in bytes scanned or copied. */
  add(bytes: number): void {
    this.#leftBytes -= bytes;
    if (this.#leftBytes < 0) this.step(bytes);
  }

  /** Reports now. This is for callers that know that about a millisecond has passed. */
  step(upcomingBytes = 0): void {
    this.#leftBytes = this.#stepBytes;
    this.#onStep?.(upcomingBytes);
  }
}
