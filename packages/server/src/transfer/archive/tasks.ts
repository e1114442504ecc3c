import { setTimeout as sleep } from "node:timers/promises";
import type { Failures, Work } from "./failures.ts";

export interface TaskOptions {
  readonly signal: AbortSignal;
  /** The time between segments. The archiver's other periods are multiples of it. */
  readonly intervalMs: number;
  readonly failures: Failures;
}

/** Concurrent tasks that end together. If one fails, `signal` is aborted with its error. */
export class Tasks {
  readonly signal: AbortSignal;
  readonly #options: TaskOptions;
  readonly #stopper: AbortController = new AbortController();
  readonly #running: Set<Promise<void>> = new Set();

  constructor(options: TaskOptions) {
    this.#options = options;
    this.signal = AbortSignal.any([options.signal, this.#stopper.signal]);
  }

  start(task: () => Promise<void>): void {
    const running: Promise<void> = task()
      .catch((error: unknown) => this.#stopper.abort(error))
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  async stop(): Promise<void> {
    this.#stopper.abort();
    await Promise.all(this.#running);
  }

  /** Waits until one interval has passed since a time of `performance.now()`. */
  async pause(sinceMs: number = performance.now()): Promise<void> {
    const leftMs = Math.max(0, sinceMs + this.#options.intervalMs - performance.now());
    await sleep(leftMs, undefined, { signal: this.signal }).catch(() => this.signal.throwIfAborted());
  }

  /** Repeats an attempt until it succeeds or `Failures` gives up. After a refusal it waits for `refusedIntervals`. */
  async retry<Result>(work: Work, attempt: () => Promise<Result>, refusedIntervals = 1): Promise<Result> {
    for (;;) {
      const outcome = await this.#attempt(work, attempt);
      if (typeof outcome === "object") return outcome.result;
      for (let left = outcome === "refusal" ? refusedIntervals : 1; left > 0; left -= 1) await this.pause();
    }
  }

  /** Makes one attempt, and returns whether it has succeeded. */
  async once(work: Work, attempt: () => Promise<void>): Promise<boolean> {
    return typeof (await this.#attempt(work, attempt)) === "object";
  }

  async #attempt<Result>(
    work: Work,
    attempt: () => Promise<Result>,
  ): Promise<{ result: Result } | "outage" | "refusal"> {
    const { failures } = this.#options;
    this.signal.throwIfAborted();
    try {
      const result = await attempt();
      failures.onSuccess(work);
      return { result };
    } catch (error) {
      this.signal.throwIfAborted();
      return failures.onFailure(work, error);
    }
  }
}
