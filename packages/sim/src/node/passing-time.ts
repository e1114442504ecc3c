import type { Random } from "../world/index.ts";

/** The probability per clock read, and the maximum length, of a stall by the scheduler or the garbage collector. */
const STALL_PROBABILITY = 0.003;
const STALL_MS_MAX = 150;

/**
 * Simulates CPU time. Virtual time stands still during an event, so in some processes the clock advances a little when
 * it is read. A time slice can therefore run out in the middle of an event-loop iteration.
 */
export class PassingTime {
  readonly #random: Random;
  /** The maximum advance between two reads, apart from stalls. 0 disables the simulation for this process. */
  #lookMs: number;
  #eventMs = -1;
  #spentMs = 0;
  #lastMs = 0;

  constructor(random: Random) {
    this.#random = random;
    this.#lookMs = random.chance(0.5) ? random.between(0.1, 12) : 0;
  }

  stop(): void {
    this.#lookMs = 0;
  }

  /** Returns the monotonic clock's reading, given its base value `clockMs`, in the event at virtual time `eventMs`. */
  look(eventMs: number, clockMs: number): number {
    if (this.#lookMs === 0) return this.#lastMs === 0 ? clockMs : Math.max(this.#lastMs, clockMs);
    if (eventMs !== this.#eventMs) this.#spentMs = 0;
    this.#eventMs = eventMs;
    if (this.#random.chance(0.2)) this.#spentMs += this.#random.between(0, this.#lookMs);
    if (this.#random.chance(STALL_PROBABILITY)) this.#spentMs += this.#random.between(0, STALL_MS_MAX);
    this.#lastMs = Math.max(this.#lastMs, clockMs + this.#spentMs);
    return this.#lastMs;
  }
}
