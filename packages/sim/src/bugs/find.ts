import { type RunOptions, type RunResult, runSeed } from "../run.ts";
import { type Bug, settingOf } from "./bug.ts";

/** The steps of the runs that search for bugs. Larger runs would find most bugs with the first seed. */
export const BUG_STEPS = 1_000;
/** The number of seeds to try for each bug. */
export const BUG_SEEDS_MAX = 40;
const RUN = { steps: BUG_STEPS, nodes: 3, shards: 2 } as const;

const optionsOf = (bug: Bug, seed: bigint): RunOptions => ({
  ...RUN,
  seed,
  ...settingOf(bug),
});

/** Returns the first failing run among `seedsMax` seeds starting at `from`, or undefined if all of them pass. */
export function findBug(bug: Bug, from: bigint, seedsMax: number): RunResult | undefined {
  for (let seed = from; seed < from + BigInt(seedsMax); seed += 1n) {
    const result = runSeed({ ...optionsOf(bug, seed), sabotage: bug.make() });
    if (result.violation !== undefined) return result;
  }
  return undefined;
}

/** Runs the same seed without the bug. */
export const runWithoutBug = (bug: Bug, seed: bigint): RunResult => runSeed(optionsOf(bug, seed));
