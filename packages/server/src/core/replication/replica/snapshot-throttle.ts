/** Unused allowance is saved for at most this long, which bridges a late tick. */
const BURST_MS = 200;

/** A token bucket for one transfer. It counts bytes and not time, so a new limit takes effect at once. */
export class SnapshotThrottle {
  #debtBytes = 0;
  #paidMs: number | undefined;

  charge(bytes: number): void {
    this.#debtBytes += bytes;
  }

  /** Whether the next chunk may be sent. A rate of 0 means no limit. */
  allows(bytesPerSecond: number, nowMs: number): boolean {
    const bytesPerMs = bytesPerSecond / 1_000;
    const debtBytes = this.#debtBytes - bytesPerMs * (nowMs - (this.#paidMs ?? nowMs));
    this.#debtBytes = bytesPerSecond === 0 ? 0 : Math.max(debtBytes, -bytesPerMs * BURST_MS);
    this.#paidMs = nowMs;
    return this.#debtBytes <= 0;
  }
}
