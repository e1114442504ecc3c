/** Of each of the two tables. */
const COUNTERS = 2 ** 15;
/** A use counts half after so long. */
const HALF_LIFE_MS = 60_000;

/**
 * About how often keys were used lately, for who looks for the hot ones. Nobody has a counter of his own: a key has one in each
 * of two tables, by different bits of its hash, and the smaller one tells, because others have a part in both (count-min
 * sketch, Cormode and Muthukrishnan 2005). So it takes 256 KiB, however many keys there are.
 */
export class FrequencySketch {
  readonly #first: Uint32Array = new Uint32Array(COUNTERS);
  readonly #second: Uint32Array = new Uint32Array(COUNTERS);
  #halvedMs = 0;

  /** `tag`: of the key's hash, as `KeyHash` has it. */
  count(tag: number): void {
    const first = (tag >>> 2) & (COUNTERS - 1);
    const second = tag >>> 17;
    this.#first[first] = (this.#first[first] as number) + 1;
    this.#second[second] = (this.#second[second] as number) + 1;
  }

  estimate(tag: number): number {
    return Math.min(this.#first[(tag >>> 2) & (COUNTERS - 1)] as number, this.#second[tag >>> 17] as number);
  }

  /** Reads the counters of so many tags: see `Warming`. */
  touch(tags: Int32Array, count: number): number {
    const first = this.#first;
    const second = this.#second;
    let seen = 0;
    for (let i = 0; i < count; i += 1) {
      const tag = tags[i] as number;
      seen ^= (first[(tag >>> 2) & (COUNTERS - 1)] as number) ^ (second[tag >>> 17] as number);
    }
    return seen;
  }

  tick(nowMs: number): void {
    if (nowMs - this.#halvedMs < HALF_LIFE_MS) return;
    this.#halvedMs = nowMs;
    for (const counters of [this.#first, this.#second]) {
      for (let at = 0; at < COUNTERS; at += 1) counters[at] = (counters[at] as number) >>> 1;
    }
  }
}
