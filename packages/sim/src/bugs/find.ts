import { type RunOptions, type RunResult, runSeed } from "../run.ts";
import { type Goal, type Search, search } from "../seeds/index.ts";
import { type Bug, settingOf } from "./bug.ts";
import { isExpected } from "./expectation.ts";

/** The steps of the runs that search for bugs. Larger runs would find most bugs with the first seed. */
export const BUG_STEPS = 1_000;
const RUN = { steps: BUG_STEPS, nodes: 3, shards: 2 } as const;
const CAUSE_CHARACTERS_MAX = 120;

const optionsOf = (bug: Bug, seed: bigint): RunOptions => ({
  ...RUN,
  seed,
  ...settingOf(bug),
});

/** A bug can have several effects, so a run that violates another invariant does not end the search. */
export const goalOfBug = (bug: Bug): Goal => ({
  name: bug.name,
  firstSeed: bug.firstSeed ?? 1n,
  run: (seed) => runSeed({ ...optionsOf(bug, seed), sabotage: bug.make() }),
  failureOf: () => undefined,
  missOf({ violation }) {
    if (violation === undefined) return "nothing was violated";
    if (isExpected(violation, bug.breaks)) return undefined;
    const { invariant, cause } = violation;
    const reason = cause instanceof Error ? ` (${String(cause).slice(0, CAUSE_CHARACTERS_MAX)})` : "";
    return `"${invariant}" was violated instead${reason}`;
  },
});

/** Searches for a run in which the bug breaks the invariant that it names. */
export const findBug = (bug: Bug): Search => search(goalOfBug(bug));

/** Runs the same seed without the bug. */
export const runWithoutBug = (bug: Bug, seed: bigint): RunResult => runSeed(optionsOf(bug, seed));
