import type { Task, Waiter } from "./context.ts";

/** A node's queue of new connections holds 1,024, and all proxies share it. Beyond it, TCP backs off for seconds. */
const URGENT_HANDSHAKES_MAX = 48;
const BACKGROUND_HANDSHAKES_MAX = 16;

/** The handshakes of one priority. */
interface Lane {
  free: number;
  readonly waiters: Set<Waiter>;
}

/**
 * Limits how many connections to the node are opened at once. Thousands of blocked clients lose theirs at the same
 * moment, and must neither overrun the next node nor delay the clients that are working.
 */
export class Handshakes {
  readonly #urgent: Lane = { free: URGENT_HANDSHAKES_MAX, waiters: new Set() };
  readonly #background: Lane = { free: BACKGROUND_HANDSHAKES_MAX, waiters: new Set() };
  #isWaking = false;

  *run(waiter: Waiter, handshake: () => Task): Task {
    let lane = this.#laneOf(waiter);
    try {
      for (; lane.free === 0; lane = this.#laneOf(waiter)) {
        lane.waiters.add(waiter);
        yield;
      }
    } finally {
      this.#urgent.waiters.delete(waiter);
      this.#background.waiters.delete(waiter);
    }
    lane.free -= 1;
    try {
      yield* handshake();
    } finally {
      lane.free += 1;
      this.#wake();
    }
  }

  #laneOf({ isUrgent }: Waiter): Lane {
    return isUrgent ? this.#urgent : this.#background;
  }

  /** A handshake can end at once, and thus call this again. The outer call then continues, so the stack stays flat. */
  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    for (const lane of [this.#urgent, this.#background]) {
      for (const waiter of lane.waiters) {
        if (lane.free === 0) break;
        waiter.resume();
      }
    }
    this.#isWaking = false;
  }
}
