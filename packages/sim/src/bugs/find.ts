import { type RunResult, runSeed } from "../run.ts";
import { type Goal, problemOf, type Search, search } from "../seeds/index.ts";
import { type Bug, hooksOf, settingOf, withoutBug } from "./bug.ts";
import { isExpected } from "./expectation.ts";

/** The steps of the runs that search for bugs. Larger runs would find most bugs with the first seed. */
export const BUG_STEPS = 1_000;
const RUN = { steps: BUG_STEPS, nodes: 3, shards: 2 } as const;
const CAUSE_CHARACTERS_MAX = 120;

const run = (bug: Bug, seed: bigint): RunResult => runSeed({ ...RUN, seed, ...settingOf(bug), sabotage: hooksOf(bug) });

/** The runs that have already passed without a bug. They are cached because many bugs are found by the same run. */
const passedControls = new Set<string>();

/** Runs the seed without the bug, and returns what is wrong with that run, if anything. */
function controlFailureOf(bug: Bug, seed: bigint): string | undefined {
  const key = JSON.stringify([settingOf(bug), bug.timing && bug.name, String(seed)]);
  const problem = passedControls.has(key) ? undefined : problemOf(run(withoutBug(bug), seed));
  if (problem === undefined) passedControls.add(key);
  return (
    problem && `without the bug, ${problem}\nRepeat: npm run sim -- --bug ${bug.name} --without-bug --seed ${seed}`
  );
}

/**
 * A bug can have several effects, so a run that violates another invariant does not end the search. Any violation may
 * be sherd's own, however, so its seed must pass without the bug.
 */
export const goalOfBug = (bug: Bug): Goal => ({
  name: bug.name,
  run: (seed) => run(bug, seed),
  failureOf: ({ violation, seed }) => violation && controlFailureOf(bug, seed),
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
