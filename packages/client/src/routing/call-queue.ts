import type { Call } from "./call.ts";

/** A queue of calls, sorted by submission order. A call that is queued again for a retry regains its position. */
export class CallQueue {
  #calls: Call[] = [];
  #firstIndex = 0;

  get length(): number {
    return this.#calls.length - this.#firstIndex;
  }

  get first(): Call | undefined {
    return this.#calls[this.#firstIndex];
  }

  add(call: Call): void {
    const calls = this.#calls;
    let at = calls.length;
    while (at > this.#firstIndex && (calls[at - 1] as Call).order > call.order) at -= 1;
    if (at === calls.length) calls.push(call);
    else calls.splice(at, 0, call);
  }

  removeFirst(): void {
    this.#firstIndex += 1;
    // Dequeued calls are removed many at a time, so that a dequeue does not have to move the whole array.
    if (this.#firstIndex === this.#calls.length || this.#firstIndex >= 1_024) {
      this.#calls = this.#calls.slice(this.#firstIndex);
      this.#firstIndex = 0;
    }
  }

  /** Returns a copy of the queue, so that calls can be dequeued during iteration. */
  all(): Call[] {
    return this.#calls.slice(this.#firstIndex);
  }

  /** Removes calls that timed out or were aborted. Many can accumulate behind a call with a long timeout. */
  removeFinished(): void {
    const calls = this.all();
    if (!calls.some(({ finished }) => finished)) return;
    this.#calls = calls.filter(({ finished }) => !finished);
    this.#firstIndex = 0;
  }

  /** Removes and returns all calls. */
  removeAll(): Call[] {
    const calls = this.all();
    this.#calls = [];
    this.#firstIndex = 0;
    return calls;
  }
}
