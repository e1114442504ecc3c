import { assert } from "../../core/base/index.ts";
import { INFLIGHT_BYTES_MAX, WAITING_BYTES_MAX, WAITING_MAX } from "./limits.ts";

/** A call that counts against the limit. */
export interface LimitedCall {
  /** The size of the call's keys and values. */
  readonly bytes: number;
  /** Called when the call may start. It is never called after `leave`. */
  begin(): void;
}

interface ByteLimits {
  readonly running: number;
  readonly waiting: number;
}

/** Bounds the calls in flight by number and by bytes. Further calls wait in a bounded FIFO queue. */
export class InFlightLimit {
  readonly #max: number;
  readonly #bytesMax: ByteLimits;
  readonly #running = new Set<LimitedCall>();
  readonly #waiting = new Set<LimitedCall>();
  #runningBytes = 0;
  #waitingBytes = 0;
  #isStartingQueued = false;

  constructor(max: number, bytesMax: ByteLimits = { running: INFLIGHT_BYTES_MAX, waiting: WAITING_BYTES_MAX }) {
    this.#bytesMax = bytesMax;
    this.#max = max;
  }

  /** The error message for a rejected call. */
  get fullMessage(): string {
    return `${this.#running.size} calls are in flight on this node and ${this.#waiting.size} are queued; nothing was done, try again later or raise --max-inflight`;
  }

  get isHalfFull(): boolean {
    return 2 * this.#running.size > this.#max || 2 * this.#runningBytes > this.#bytesMax.running;
  }

  /** Starts or queues the call. Returns false if the queue is full. */
  enter(call: LimitedCall): boolean {
    const { bytes } = call;
    if (this.#waiting.size > 0 || !this.#hasCapacity(bytes)) {
      if (this.#waiting.size >= WAITING_MAX || this.#waitingBytes + bytes > this.#bytesMax.waiting) return false;
      this.#waiting.add(call);
      this.#waitingBytes += bytes;
      return true;
    }
    this.#run(call);
    return true;
  }

  /** Removes a call that the node has finished, or that never started. */
  leave(call: LimitedCall): void {
    if (this.#running.delete(call)) {
      this.#runningBytes -= call.bytes;
      this.#startQueued();
      return;
    }
    const waited = this.#waiting.delete(call);
    assert(waited, "a call leaves once");
    this.#waitingBytes -= call.bytes;
    // The call may have been at the head of the queue, where it blocked smaller calls.
    this.#startQueued();
  }

  #hasCapacity(bytes: number): boolean {
    if (this.#running.size >= this.#max) return false;
    // A call of any size may run alone.
    return this.#running.size === 0 || this.#runningBytes + bytes <= this.#bytesMax.running;
  }

  #run(call: LimitedCall): void {
    this.#running.add(call);
    this.#runningBytes += call.bytes;
    call.begin();
  }

  /** Starts queued calls. One that completes synchronously re-enters this method, so a flag prevents recursion. */
  #startQueued(): void {
    if (this.#isStartingQueued) return;
    this.#isStartingQueued = true;
    for (const next of this.#waiting) {
      if (!this.#hasCapacity(next.bytes)) break;
      this.#waiting.delete(next);
      this.#waitingBytes -= next.bytes;
      this.#run(next);
    }
    this.#isStartingQueued = false;
  }
}
