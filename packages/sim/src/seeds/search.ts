import type { RunResult } from "../run.ts";
import { releasedSeedOf } from "./cache.ts";

/** A goal that needs more seeds than this needs other commands, faults or limits. */
const SEEDS_MAX = 40;

export interface Goal {
  readonly name: string;
  run(seed: bigint): RunResult;
  /** Returns what is wrong with a run, if anything. That ends the search, so that no later seed can hide it. */
  failureOf(result: RunResult): string | undefined;
  /** Returns why a run has not reached the goal, or undefined if it has. */
  missOf(result: RunResult): string | undefined;
}

export interface Search {
  /** The last run. It has reached the goal unless there is a failure. */
  readonly result: RunResult;
  readonly failure: string | undefined;
}

/** Returns why a run has not passed, or undefined if it has. */
export const problemOf = ({ violation, undecided }: RunResult): string | undefined =>
  violation?.message ?? (undecided > 0 ? "a history is too complex to check" : undefined);

/** Runs consecutive seeds until one reaches the goal or fails. */
export function search(goal: Goal, firstSeed: number | bigint = releasedSeedOf(goal.name)): Search {
  const first = BigInt(firstSeed);
  const misses = new Set<string>();
  for (let seed = first; ; seed += 1n) {
    const result = goal.run(seed);
    const failure = goal.failureOf(result);
    if (failure !== undefined) return { result, failure: `seed ${seed}: ${failure}` };
    const miss = goal.missOf(result);
    if (miss === undefined) return { result, failure: undefined };
    misses.add(miss);
    if (seed - first + 1n >= SEEDS_MAX) {
      return { result, failure: `not found by the seeds ${first} to ${seed}: ${[...misses].join("; ")}` };
    }
  }
}
