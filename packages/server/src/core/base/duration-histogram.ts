import { assert } from "./assert.ts";

/** Each power of two is divided into `PARTS` buckets, so a quantile is overestimated by at most 25%. */
const PARTS_LOG2 = 2;
const PARTS: number = 1 << PARTS_LOG2;
/** The largest 32-bit number of microseconds, about 71 minutes. Longer durations are clamped to it. */
const DURATION_US_MAX = 0xffff_ffff;
const BUCKETS: number = (32 - PARTS_LOG2 + 1) * PARTS;

/**
 * Returns the bucket of a duration. Buckets are exact below `PARTS`; above it, each power of two has `PARTS` buckets.
 */
function bucketOf(us: number): number {
  if (us < PARTS) return us;
  const exponent = 31 - Math.clz32(us);
  return ((exponent - PARTS_LOG2 + 1) << PARTS_LOG2) + ((us >>> (exponent - PARTS_LOG2)) & (PARTS - 1));
}

/** Returns the largest duration that falls into a bucket. */
function upperUs(bucket: number): number {
  if (bucket < PARTS) return bucket;
  const exponent = (bucket >> PARTS_LOG2) + PARTS_LOG2 - 1;
  return (PARTS + (bucket & (PARTS - 1)) + 1) * 2 ** (exponent - PARTS_LOG2) - 1;
}

/**
 * A latency histogram in microseconds. The buckets are fixed and log-linear, so recording a duration never allocates.
 */
export class DurationHistogram {
  readonly #counts: Float64Array = new Float64Array(BUCKETS);
  count = 0;
  sumUs = 0;
  maxUs = 0;
  #recentMaxUs = 0;

  /** Records a duration, which must be a non-negative integer number of microseconds. */
  record(durationUs: number): void {
    assert(durationUs >= 0, "a duration is not negative");
    const us = Math.min(durationUs, DURATION_US_MAX) >>> 0;
    this.count += 1;
    this.sumUs += us;
    if (us > this.maxUs) this.maxUs = us;
    if (us > this.#recentMaxUs) this.#recentMaxUs = us;
    const bucket = bucketOf(us);
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
  }

  /** Records a duration that is given in milliseconds and may have a fraction. */
  recordMs(durationMs: number): void {
    this.record(Math.floor(durationMs * 1_000));
  }

  /** Adds the durations of another histogram. */
  add(other: DurationHistogram): void {
    this.count += other.count;
    this.sumUs += other.sumUs;
    this.maxUs = Math.max(this.maxUs, other.maxUs);
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) {
      (this.#counts[bucket] as number) += other.#counts[bucket] as number;
    }
  }

  /** Returns the maximum duration since the previous call, and resets that maximum. */
  takeRecentMaxUs(): number {
    const us = this.#recentMaxUs;
    this.#recentMaxUs = 0;
    return us;
  }

  /** Counts the durations below 2 ** `exponent` microseconds. The count is exact, because that is a bucket boundary. */
  below(exponent: number): number {
    const end = exponent < PARTS_LOG2 ? 1 << exponent : (exponent - PARTS_LOG2 + 1) << PARTS_LOG2;
    let count = 0;
    for (let bucket = 0; bucket < Math.min(end, BUCKETS); bucket += 1) count += this.#counts[bucket] as number;
    return count;
  }

  /** Returns the quantile `part` (0 to 1) as the upper bound of its bucket, or 0 if the histogram is empty. */
  quantileUs(part: number): number {
    let left = Math.max(1, Math.ceil(part * this.count));
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) {
      left -= this.#counts[bucket] as number;
      if (left <= 0) return Math.min(upperUs(bucket), this.maxUs);
    }
    return this.maxUs;
  }

  /**
   * Returns the durations recorded since `earlier`, an earlier copy of this histogram. `maxUs` of the result remains
   * the overall maximum.
   */
  since(earlier: DurationHistogram): DurationHistogram {
    const difference = new DurationHistogram();
    difference.count = this.count - earlier.count;
    difference.sumUs = this.sumUs - earlier.sumUs;
    difference.maxUs = this.maxUs;
    for (let bucket = 0; bucket < BUCKETS; bucket += 1) {
      difference.#counts[bucket] = (this.#counts[bucket] as number) - (earlier.#counts[bucket] as number);
    }
    return difference;
  }
}
