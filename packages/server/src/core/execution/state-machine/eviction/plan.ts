/** Divides the work of eviction between the shards. Every leader computes this from the histograms of all shards. */

import type { Candidate, EvictionPlan, ScoreHistogram } from "./types.ts";

/** Scores are about milliseconds of idle time. Those above two years share the last bucket. */
export const SCORE_MAX: number = 2 ** 36;
const BUCKETS_PER_DOUBLING = 4;
export const bucketOf = (score: number): number =>
  Math.floor(Math.log2(1 + Math.min(score, SCORE_MAX)) * BUCKETS_PER_DOUBLING);
export const BUCKETS: number = bucketOf(SCORE_MAX) + 1;

/** This fraction of the evictable bytes may be evicted. A leader therefore reads about four keys to evict one. */
const COLD_FRACTION = 1 / 4;
/** A part of a sweep may have met only hot keys. Keys that were used within this time wait for complete sweeps. */
const RECENT_MS = 60_000;
/** Eviction goes below the ceiling by this fraction of the evictable bytes, so that batches are not tiny. */
const MARGIN_FRACTION = 0.01;
/** The fraction of the ceiling that the batches of all shards may free together. It bounds the effect of late reports. */
const BATCHES_FRACTION_MAX = 0.05;

export interface Excess {
  readonly ceiling: number;
  readonly excessBytes: number;
}

/** `all` includes `own`. */
export function planEviction(own: ScoreHistogram, all: readonly ScoreHistogram[], excess: Excess): EvictionPlan {
  const sums = new Float64Array(BUCKETS);
  for (const { buckets } of all) for (const [bucket, bytes] of buckets) sums[bucket] = (sums[bucket] as number) + bytes;
  const total = sums.reduce((sum, bytes) => sum + bytes, 0);
  const sparesRecent = /lru|lfu/.test(own.policy) && all.some(({ isComplete }) => !isComplete);
  const lowest = sparesRecent ? bucketOf(RECENT_MS) + 1 : 0;
  let [cutoff, bytesLeft] = [BUCKETS - 1, total * COLD_FRACTION];
  for (; cutoff > lowest && (sums[cutoff] as number) < bytesLeft; cutoff -= 1) bytesLeft -= sums[cutoff] as number;
  const awaitsSweeps = total === 0 || (sums[cutoff] as number) < bytesLeft;
  const cutoffFraction = awaitsSweeps ? 1 : bytesLeft / (sums[cutoff] as number);
  const coldBytesOf = ({ buckets }: ScoreHistogram): number =>
    buckets.reduce((sum, [at, bytes]) => (at < cutoff ? sum : sum + bytes * (at > cutoff ? 1 : cutoffFraction)), 0);
  const coldBytes = all.reduce((sum, one) => sum + coldBytesOf(one), 0);
  const share = coldBytes === 0 ? 0 : coldBytesOf(own) / coldBytes;
  const bytes = Math.min(excess.excessBytes + total * MARGIN_FRACTION, excess.ceiling * BATCHES_FRACTION_MAX);
  return { cutoff, cutoffFraction, share, bytes: share * bytes, awaitsSweeps };
}

export const coldestFirst = (one: Candidate, other: Candidate): number =>
  other.score - one.score || one.version - other.version;

/** Returns the keys of a sample that the plan allows to evict. */
export function coldKeysOf(sample: readonly Candidate[], { cutoff, cutoffFraction }: EvictionPlan): Candidate[] {
  const keys = sample.filter(({ score }) => bucketOf(score) >= cutoff).sort(coldestFirst);
  const above = keys.findLastIndex(({ score }) => bucketOf(score) > cutoff) + 1;
  return keys.slice(0, above + Math.ceil((keys.length - above) * cutoffFraction));
}
