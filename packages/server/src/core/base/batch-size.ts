/**
 * An adaptive batch size for background tasks. Foreground work has to wait for a running batch, so the size follows the
 * duration of the previous batch: a busy or slow host gets small batches, and an idle host gets large ones.
 */
export class BatchSize {
  readonly #min: number;
  readonly #max: number;
  readonly #shortMs: number;
  readonly #longMs: number;
  #size: number;

  /**
   * The size doubles after a batch that took less than `shortMs`, and halves after one that took more than `longMs`.
   */
  constructor(min: number, max: number, shortMs: number, longMs: number) {
    this.#min = min;
    this.#max = max;
    this.#shortMs = shortMs;
    this.#longMs = longMs;
    this.#size = min;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Records the duration of a batch. `filled` is false if the batch was smaller than `size`. Such a batch says nothing
   * about larger ones, so it cannot raise the size.
   */
  record(ms: number, filled: boolean): void {
    if (ms > this.#longMs) this.#size = Math.max(this.#min, this.#size >> 1);
    else if (ms < this.#shortMs && filled) this.#size = Math.min(this.#max, this.#size << 1);
  }
}
