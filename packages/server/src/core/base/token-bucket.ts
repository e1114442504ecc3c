/**
 * A token bucket, which starts full. Its owner refills it either by events (`add`) or by the clock (`refill`). Work whose
 * cost is known only afterwards may overdraw it, and the next work then waits until the debt is paid.
 */
export class TokenBucket {
  /** A lower capacity takes effect at the next `add` or `refill`. */
  capacity: number;
  #tokens: number;
  #refilledMs: number | undefined;

  constructor(capacity: number) {
    this.capacity = capacity;
    this.#tokens = capacity;
  }

  /** This is negative while the bucket is overdrawn. */
  get tokens(): number {
    return this.#tokens;
  }

  take(tokens: number): void {
    this.#tokens -= tokens;
  }

  /** Takes one token, unless that would overdraw the bucket. */
  tryTake(): boolean {
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  add(tokens: number): void {
    this.#tokens = Math.min(this.capacity, this.#tokens + tokens);
  }

  /** Adds the tokens for the time since the last call. */
  refill(nowMs: number, tokensPerMs: number): void {
    this.add(tokensPerMs * (nowMs - (this.#refilledMs ?? nowMs)));
    this.#refilledMs = nowMs;
  }
}
