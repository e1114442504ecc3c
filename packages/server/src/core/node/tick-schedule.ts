import { counterStart, type GroupId, TICK_MS } from "../base/index.ts";

/**
 * Called with the monotonic time, every TICK_MS or, while the node is quiescent, every few ticks. Returns the time by
 * which it must be called again, or undefined if the interval of a quiescent node is short enough.
 */
export type TickListener = (nowMs: number) => number | undefined;

/** A quiescent node processes one tick in this many. */
export const QUIESCENT_TICK_INTERVAL = 5;

/**
 * Decides which ticks a node processes, so that an idle node uses almost no CPU. A node is quiescent if none of its
 * Raft groups was active in the last tick, and no iteration has run since. It then processes only the ticks whose
 * number is a multiple of QUIESCENT_TICK_INTERVAL, or that a listener has asked for. The other ticks are counted, but
 * the process sleeps through them.
 */
export class TickSchedule {
  /** The number of ticks since the node started, including skipped ones. */
  sinceStart: number = counterStart("tick", 200);
  /** The number of processed ticks. */
  processed = 0;
  /** True if the next iteration has to process a tick. */
  due = false;
  #isQuiescent = false;
  readonly #listeners: TickListener[] = [];
  /** The number of ticks until a listener must be called again. */
  #listenersDueIn = Number.POSITIVE_INFINITY;

  onTick(listener: TickListener): void {
    this.#listeners.push(listener);
  }

  notifyListeners(nowMs: number): void {
    let againMs = Number.POSITIVE_INFINITY;
    for (const listener of this.#listeners) againMs = Math.min(againMs, listener(nowMs) ?? againMs);
    this.#listenersDueIn = Math.max(1, Math.ceil((againMs - nowMs) / TICK_MS));
  }

  /**
   * Whether the replica of a quiescent group runs in this tick. Such replicas take turns, so that they do not all run
   * at once: even group ids run in the ticks 0, 10, 20 and so on, and odd ones in the ticks 5, 15, 25. A quiescent node
   * processes all those ticks.
   */
  isTurnOf(group: GroupId): boolean {
    return this.sinceStart % (2 * QUIESCENT_TICK_INTERVAL) === (group % 2) * QUIESCENT_TICK_INTERVAL;
  }

  /** Records that the timer has fired, `elapsedTicks` after the last processed tick. */
  advance(elapsedTicks: number): void {
    this.sinceStart += elapsedTicks;
    this.due = true;
  }

  /** Called at the start of every iteration. Returns true if the iteration has to process a tick. */
  beginIteration(): boolean {
    const { due } = this;
    this.due = false;
    this.#isQuiescent = false;
    if (due) this.processed += 1;
    return due;
  }

  /** Records that no group was active in this tick and that no request is waiting. */
  quiesce(): void {
    this.#isQuiescent = true;
  }

  /** The number of ticks from the last processed tick to the next one. */
  get ticksAhead(): number {
    return this.#isQuiescent
      ? Math.min(this.#listenersDueIn, QUIESCENT_TICK_INTERVAL - (this.sinceStart % QUIESCENT_TICK_INTERVAL))
      : 1;
  }
}
