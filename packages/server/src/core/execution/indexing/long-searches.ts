/** The weight of the latest search in the average duration. */
const AVERAGE_WEIGHT: number = 1 / 8;

/** A search's place among the long searches. */
export interface Turn {
  /** When the search got its permit. */
  startMs: number | undefined;
  /** It is called when the search gets its permit, and whenever an earlier one ends. */
  wake(): void;
}

/**
 * Lets a few long searches of a node run at once, in the order of their arrival. If all shared the thread, they would miss
 * their deadlines together. A search holds no other node's permit while it waits, because each shard answers by itself.
 */
export class LongSearches {
  /** The waiting searches that still hold their views. */
  waitingViews = 0;
  readonly #permits: number;
  readonly #running: Set<Turn> = new Set();
  readonly #waiting: Set<Turn> = new Set();
  #averageMs = 0;

  constructor(permits: number) {
    this.#permits = permits;
  }

  get size(): number {
    return this.#running.size + this.#waiting.size;
  }

  /** The turn may start at once. The caller must `leave` later. */
  join(turn: Turn, nowMs: number): void {
    this.#waiting.add(turn);
    this.#start(nowMs);
  }

  leave(turn: Turn, nowMs: number): void {
    this.#waiting.delete(turn);
    if (!this.#running.delete(turn)) return;
    this.#averageMs += AVERAGE_WEIGHT * (nowMs - (turn.startMs as number) - this.#averageMs);
    this.#start(nowMs);
    const [oldest] = this.#running;
    oldest?.wake();
  }

  /** This search gets the memory that it needs, for which the others wait. */
  isOldest(turn: Turn): boolean {
    const [oldest] = this.#running;
    return oldest === turn;
  }

  /**
   * Returns how long a search may wait for its permit, and still have twice the usual time. It waits for at least a
   * quarter of its timeout, because a client that is refused at once only asks again.
   */
  waitMsMax(timeoutMs: number): number {
    return Math.max(timeoutMs / 4, timeoutMs - Math.max(timeoutMs / 4, 2 * this.#averageMs));
  }

  #start(nowMs: number): void {
    for (const turn of this.#waiting) {
      if (this.#running.size >= this.#permits) return;
      this.#waiting.delete(turn);
      this.#running.add(turn);
      turn.startMs = nowMs;
      turn.wake();
    }
  }
}
