interface Waiter {
  readonly cost: number;
  readonly resume: () => void;
}

/**
 * A weighted semaphore that bounds the work in flight. Work starts in FIFO order as soon as its cost fits.
 * Work that costs more than the whole budget runs alone.
 */
export class WeightedSemaphore {
  readonly #max: number;
  readonly #waiting: Waiter[] = [];
  readonly #idle: (() => void)[] = [];
  #used = 0;

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(cost: number, work: () => Promise<T>): Promise<T> {
    await this.acquire(cost);
    try {
      return await work();
    } finally {
      this.release(cost);
    }
  }

  /** The caller must call `release` with the same cost. */
  async acquire(cost: number): Promise<void> {
    if (!this.tryAcquire(cost))
      await new Promise<void>((resume) => this.#waiting.push({ cost: this.#bounded(cost), resume }));
  }

  /** Works like `acquire`, but returns false instead of waiting. */
  tryAcquire(cost: number): boolean {
    const fits = this.#waiting.length === 0 && this.#used + this.#bounded(cost) <= this.#max;
    if (fits) this.#used += this.#bounded(cost);
    return fits;
  }

  release(cost: number): void {
    this.#used -= this.#bounded(cost);
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (this.#used + next.cost > this.#max) return;
      this.#waiting.shift();
      this.#used += next.cost;
      next.resume();
    }
    if (this.#used === 0) for (const resolve of this.#idle.splice(0)) resolve();
  }

  /** Resolves when no work is in flight. */
  async idle(): Promise<void> {
    if (this.#used > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  #bounded(cost: number): number {
    return Math.min(cost, this.#max);
  }
}
