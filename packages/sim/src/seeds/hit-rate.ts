import type { Goal } from "./search.ts";

/** At this rate, about one search in 100,000 misses with all its 40 seeds. */
export const HIT_RATE_MIN = 0.25;

export interface HitRate {
  /** The seeds that have reached the goal. */
  readonly hits: readonly bigint[];
  /** The number of seeds that have missed the goal, by reason. */
  readonly misses: ReadonlyMap<string, number>;
  /** What was wrong with a run. That ends the measurement. */
  readonly failure: string | undefined;
}

/** Runs consecutive seeds, and judges each as a search does. */
export function measureHitRate(goal: Goal, first: bigint, seeds: number): HitRate {
  const hits: bigint[] = [];
  const misses = new Map<string, number>();
  for (let seed = first; seed - first < seeds; seed += 1n) {
    const result = goal.run(seed);
    const failure = goal.failureOf(result);
    if (failure !== undefined) return { hits, misses, failure: `seed ${seed}: ${failure}` };
    const miss = goal.missOf(result);
    if (miss === undefined) hits.push(seed);
    else misses.set(miss, (misses.get(miss) ?? 0) + 1);
  }
  return { hits, misses, failure: undefined };
}
