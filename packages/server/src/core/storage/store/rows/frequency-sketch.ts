/** The number of counters in each of the two tables. */
const COUNTERS = 2 ** 15;
/** All counters are halved at this interval. */
const HALF_LIFE_MS = 60_000;

/**
 * Estimates how often keys were accessed recently, for finding hot keys. This is a count-min sketch (Cormode and
 * Muthukrishnan 2005): a key has one counter in each of two tables, chosen by different bits of its hash. Other keys
 * share these counters, so the smaller one is the estimate. The sketch takes 256 KiB for any number of keys.
 */
export class FrequencySketch {
  readonly #first: Uint32Array = new Uint32Array(COUNTERS);
  readonly #second: Uint32Array = new Uint32Array(COUNTERS);
  #halvedMs = 0;

  /** Counts an access to the key with this `KeyHash.hashCode`. */
  count(hashCode: number): void {
    const first = (hashCode >>> 2) & (COUNTERS - 1);
    const second = hashCode >>> 17;
    this.#first[first] = (this.#first[first] as number) + 1;
    this.#second[second] = (this.#second[second] as number) + 1;
  }

  estimate(hashCode: number): number {
    return Math.min(this.#first[(hashCode >>> 2) & (COUNTERS - 1)] as number, this.#second[hashCode >>> 17] as number);
  }

  /** Loads the counters of `count` hash codes into the CPU cache. See `CpuCachePrefetcher`. */
  touch(hashCodes: Int32Array, count: number): number {
    const first = this.#first;
    const second = this.#second;
    let seen = 0;
    for (let i = 0; i < count; i += 1) {
      const hashCode = hashCodes[i] as number;
      seen ^= (first[(hashCode >>> 2) & (COUNTERS - 1)] as number) ^ (second[hashCode >>> 17] as number);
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
