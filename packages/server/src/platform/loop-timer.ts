import { createHistogram, performance, type RecordableHistogram } from "node:perf_hooks";

/** The value that `loopDelays` records for a timer that fired on time. */
const ON_TIME_MS = 100;

/**
 * The delays of this thread's timers, in nanoseconds. The values match those of `monitorEventLoopDelay` with a
 * resolution of ON_TIME_MS, which is not used because its sampling would wake an idle process.
 */
export const loopDelays: RecordableHistogram = createHistogram();

/** A reusable one-shot timer that records its delay in `loopDelays`. */
export class LoopTimer {
  readonly #run: () => void;
  #timer: NodeJS.Timeout | undefined;
  #dueMs = 0;
  #stopped = false;

  constructor(run: () => void) {
    this.#run = run;
  }

  /** Sets the timer, replacing any earlier deadline. */
  set(ms: number): void {
    clearTimeout(this.#timer);
    if (this.#stopped) return;
    this.#dueMs = performance.now() + ms;
    this.#timer = setTimeout(this.#fire, ms);
  }

  /** Stops the timer permanently: a node that is closing still runs iterations, which would set it again. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  readonly #fire = (): void => {
    const lateMs = Math.max(0, performance.now() - this.#dueMs);
    loopDelays.record(Math.round((ON_TIME_MS + lateMs) * 1e6));
    this.#run();
  };
}
