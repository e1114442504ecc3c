import type { Task, Waiter } from "./context.ts";

/** A node's queue of new connections holds 1,024, and all proxies share it. Beyond it, TCP backs off for seconds. */
const HANDSHAKES_MAX = 64;
/** The other places are kept for clients that have a command to run. */
const BACKGROUND_HANDSHAKES_MAX = 16;

/**
 * Limits how many connections to the node are opened at once. Thousands of blocked clients lose theirs at the same
 * moment, and must neither overrun the next node nor delay the clients that are working.
 */
export class Handshakes {
  #running = 0;
  readonly #urgent: Set<Waiter> = new Set();
  readonly #background: Set<Waiter> = new Set();
  #isWaking = false;

  *run(waiter: Waiter, handshake: () => Task): Task {
    try {
      while (this.#running >= (waiter.isUrgent ? HANDSHAKES_MAX : BACKGROUND_HANDSHAKES_MAX)) {
        (waiter.isUrgent ? this.#urgent : this.#background).add(waiter);
        yield;
      }
    } finally {
      this.#urgent.delete(waiter);
      this.#background.delete(waiter);
    }
    this.#running += 1;
    try {
      yield* handshake();
    } finally {
      this.#running -= 1;
      this.#wake();
    }
  }

  /** A handshake can end at once, and thus call this again. The outer call then continues, so the stack stays flat. */
  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    for (const [waiters, runningMax] of [
      [this.#urgent, HANDSHAKES_MAX],
      [this.#background, BACKGROUND_HANDSHAKES_MAX],
    ] as const) {
      for (const waiter of waiters) {
        if (this.#running >= runningMax) break;
        waiter.resume();
      }
    }
    this.#isWaking = false;
  }
}
