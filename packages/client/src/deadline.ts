import { Aborted, Timeout, Unavailable } from "./call-errors.ts";
import type { ClientError, Outcome } from "./errors.ts";
import { onAbort } from "./signals.ts";
import { Timer } from "./timer.ts";

/**
 * Applies a timeout and an abort signal to an operation that the router does not time as a single `Call`. `outcome` is
 * reported in the error if the operation is cut short.
 */
export class Deadline {
  /**
   * Why the last attempt failed without effect. If it is set, the timeout raises `Unavailable` instead of `Timeout`.
   */
  reason: string | undefined;
  readonly #timer: Timer;
  readonly #expired: Promise<never>;
  readonly #removeAbortListener: (() => void) | undefined;

  constructor(timeoutMs: number, signal: AbortSignal | undefined, outcome: Outcome) {
    let reject: (error: ClientError) => void;
    this.#expired = new Promise((_, rejectExpired) => {
      reject = rejectExpired;
    });
    // The deadline can pass while nothing awaits it, which must not be an unhandled rejection.
    this.#expired.catch(() => {});
    const timeOut = (): void =>
      reject(this.reason === undefined ? new Timeout(outcome, "The call timed out.") : new Unavailable(this.reason));
    this.#timer = new Timer(timeOut, timeoutMs);
    const abort = (): void => reject(new Aborted(outcome, "The call was aborted.", { cause: signal?.reason }));
    if (signal?.aborted) abort();
    this.#removeAbortListener = signal && onAbort(signal, abort);
  }

  race<T>(event: Promise<T>): Promise<T> {
    return Promise.race([this.#expired, event]);
  }

  end(): void {
    this.#timer.cancel();
    this.#removeAbortListener?.();
  }
}
