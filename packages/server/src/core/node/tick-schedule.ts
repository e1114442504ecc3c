import { TICK_MS } from "../base/index.ts";

/**
 * Called with the monotonic time, every TICK_MS or, while the node is quiescent, every few ticks. Returns the time by
 * which it must be called again, or undefined if the interval of a quiescent node is short enough.
 */
export type TickListener = (nowMs: number) => number | undefined;

/** While the whole node rests it takes one tick in so many. */
export const QUIESCENT_TICK_INTERVAL = 5;

/**
 * Which ticks a node takes. One in which no group had anything to do, and that no pass has followed, says that the node rests:
 * then those that are no multiple of QUIESCENT_TICK_INTERVAL are only counted, and nobody is woken for them.
 */
export class TickSchedule {
  /** All, also those that were not taken. */
  count = 0;
  /** By passes. */
  taken = 0;
  /** The next pass takes one. */
  due = false;
  #isQuiescent = false;
  readonly #listeners: TickListener[] = [];
  /** In how many ticks one of them wants to be told the time again. */
  #listenersDueIn = Number.POSITIVE_INFINITY;

  onTick(listener: TickListener): void {
    this.#listeners.push(listener);
  }

  notifyListeners(nowMs: number): void {
    let againMs = Number.POSITIVE_INFINITY;
    for (const listener of this.#listeners) againMs = Math.min(againMs, listener(nowMs) ?? againMs);
    this.#listenersDueIn = Math.max(1, Math.ceil((againMs - nowMs) / TICK_MS));
  }

  /** So many of TICK_MS have passed since the last one that was taken. */
  next(passed: number): void {
    this.count += passed;
    this.due = true;
  }

  /** A pass begins. True: it takes a tick. */
  take(): boolean {
    const { due } = this;
    this.due = false;
    this.#isQuiescent = false;
    if (due) this.taken += 1;
    return due;
  }

  /** In this tick no group had anything to do, and nobody waits for anything. */
  quiesce(): void {
    this.#isQuiescent = true;
  }

  /** The one after the last is the first: how many ticks from it on the next one is taken. */
  get ahead(): number {
    return this.#isQuiescent
      ? Math.min(this.#listenersDueIn, QUIESCENT_TICK_INTERVAL - (this.count % QUIESCENT_TICK_INTERVAL))
      : 1;
  }
}
