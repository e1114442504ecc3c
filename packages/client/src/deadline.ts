import type { ClientError, Outcome } from "./errors.ts";
import { Aborted, Timeout, Unavailable } from "./failures.ts";
import { onAbort } from "./signals.ts";

/**
 * Applies a timeout and an abort signal to an operation that the router does not time as a single `Call`. `outcome` is
 * reported in the error if the operation is cut short.
 */
export class Deadline {
  /**
   * Why the last attempt failed without effect. If it is set, the timeout raises `Unavailable` instead of `Timeout`.
   */
  reason: string | undefined;
  readonly #timer: NodeJS.Timeout;
  readonly #over: Promise<never>;
  readonly #listenNoMore: (() => void) | undefined;

  constructor(timeoutMs: number, signal: AbortSignal | undefined, outcome: Outcome) {
    let reject: (error: ClientError) => void;
    this.#over = new Promise((_, refuse) => {
      reject = refuse;
    });
    // The deadline can pass while nothing awaits it, which must not be an unhandled rejection.
    this.#over.catch(() => {});
    this.#timer = setTimeout(() => {
      reject(this.reason === undefined ? new Timeout(outcome, "The call timed out.") : new Unavailable(this.reason));
    }, timeoutMs);
    const abort = (): void => reject(new Aborted(outcome, "The call was aborted.", { cause: signal?.reason }));
    if (signal?.aborted) abort();
    this.#listenNoMore = signal && onAbort(signal, abort);
  }

  before<T>(event: Promise<T>): Promise<T> {
    return Promise.race([this.#over, event]);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#listenNoMore?.();
  }
}
