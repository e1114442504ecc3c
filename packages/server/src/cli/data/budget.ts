interface Waiting {
  readonly cost: number;
  readonly begin: () => void;
}

/**
 * A weighted semaphore that bounds the work in flight. Work starts in FIFO order as soon as its cost fits.
 * Work that costs more than the whole budget runs alone.
 */
export class Budget {
  readonly #max: number;
  readonly #waiting: Waiting[] = [];
  readonly #idle: (() => void)[] = [];
  #used = 0;

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(cost: number, work: () => Promise<T>): Promise<T> {
    await this.enter(cost);
    try {
      return await work();
    } finally {
      this.leave(cost);
    }
  }

  /** The caller must call `leave` with the same cost. */
  async enter(cost: number): Promise<void> {
    const taken = this.#bounded(cost);
    if (this.#waiting.length === 0 && this.#used + taken <= this.#max) this.#used += taken;
    else await new Promise<void>((begin) => this.#waiting.push({ cost: taken, begin }));
  }

  leave(cost: number): void {
    this.#used -= this.#bounded(cost);
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (this.#used + next.cost > this.#max) return;
      this.#waiting.shift();
      this.#used += next.cost;
      next.begin();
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
