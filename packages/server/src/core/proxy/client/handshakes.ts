import type { Task, Waiter } from "./context.ts";

/** A node's queue of new connections holds 1,024, and all proxies share it. Beyond it, TCP backs off for seconds. */
const URGENT_HANDSHAKES_MAX = 48;
const BACKGROUND_HANDSHAKES_MAX = 16;

/** The handshakes of one priority. */
interface Queue {
  free: number;
  readonly waiters: Set<Waiter>;
}

/**
 * Limits how many connections to the node are opened at once. Thousands of blocked clients lose theirs at the same
 * moment, and must neither overrun the next node nor delay the clients that are working.
 */
export class Handshakes {
  readonly #urgent: Queue = { free: URGENT_HANDSHAKES_MAX, waiters: new Set() };
  readonly #background: Queue = { free: BACKGROUND_HANDSHAKES_MAX, waiters: new Set() };
  #isWaking = false;

  *run(waiter: Waiter, handshake: () => Task): Task {
    let queue = this.#queueOf(waiter);
    try {
      for (; queue.free === 0; queue = this.#queueOf(waiter)) {
        queue.waiters.add(waiter);
        yield;
      }
    } finally {
      this.#urgent.waiters.delete(waiter);
      this.#background.waiters.delete(waiter);
    }
    queue.free -= 1;
    try {
      yield* handshake();
    } finally {
      queue.free += 1;
      this.#wake();
    }
  }

  #queueOf({ isUrgent }: Waiter): Queue {
    return isUrgent ? this.#urgent : this.#background;
  }

  /** A handshake can end at once, and thus call this again. The outer call then continues, so the stack stays flat. */
  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    for (const queue of [this.#urgent, this.#background]) {
      for (const waiter of queue.waiters) {
        if (queue.free === 0) break;
        waiter.resume();
      }
    }
    this.#isWaking = false;
  }
}
