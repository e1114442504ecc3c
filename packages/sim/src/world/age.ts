import type { Random } from "./random.ts";

/** A century at 20,000 steps a second. A counter without a limit of its own must get this far. */
const CENTURY_STEPS = 2 ** 46;
const CENTURY_MS = 100 * 365 * 86_400_000;
/** In 2038 and 2106, Unix time outgrows 31 and 32 bits of seconds. In 2039 and 2109, milliseconds need another bit. */
const DATES_MS = [2 ** 31 * 1_000, 2 ** 32 * 1_000, 2 ** 41, 2 ** 42];
/** A clock reaches its boundary within this time. */
const CLOCK_LEAD_MS = 15_000;

/** The age of a run's cluster. In an old one, each counter and clock starts just below a boundary, which it soon crosses. */
export class Age {
  readonly isOld: boolean;
  /** The Unix time at which the run begins. */
  readonly wallStartMs: number;
  /** What the monotonic clock of a process shows at its start. */
  readonly uptimeMs: number;
  readonly #random: Random;

  constructor(random: Random, isOld: boolean) {
    this.#random = random;
    this.isOld = isOld;
    this.wallStartMs = this.#below("date", CLOCK_LEAD_MS, DATES_MS);
    this.uptimeMs = this.startOf("uptime", CLOCK_LEAD_MS, CENTURY_MS);
  }

  /** Returns a value up to `steps` below 2^31, 2^32 or `limit`, or 0 in a new cluster. It depends only on the arguments. */
  startOf(name: string, steps: number, limit: number = CENTURY_STEPS): number {
    return this.#below(name, steps, [...[2 ** 31, 2 ** 32].filter((boundary) => boundary < limit), limit]);
  }

  #below(name: string, steps: number, boundaries: readonly number[]): number {
    if (!this.isOld) return 0;
    const random = this.#random.stream(name);
    return random.pick(boundaries) - 1 - random.below(steps);
  }
}
