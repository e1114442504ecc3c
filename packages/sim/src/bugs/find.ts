import { type RunResult, runSeed } from "../run.ts";
import { type Goal, problemOf, type Search, search } from "../seeds/index.ts";
import { type Bug, hooksOf, settingOf, withoutBug } from "./bug.ts";
import { isExpected } from "./expectation.ts";

/** The steps of the runs that search for bugs. Larger runs would find most bugs with the first seed. */
export const BUG_STEPS = 1_000;
const CAUSE_CHARACTERS_MAX = 120;

const run = (bug: Bug, seed: bigint): RunResult =>
  runSeed({ steps: BUG_STEPS, seed, ...settingOf(bug), sabotage: hooksOf(bug) });

interface Control {
  readonly problem: string | undefined;
  readonly coverage: RunResult["coverage"];
}

/** The runs without a bug are cached, because many bugs are found by the same run. */
const controls = new Map<string, Control>();

/** Runs the seed without the bug. */
export function controlOf(bug: Bug, seed: bigint): Control {
  const key = JSON.stringify([settingOf(bug), bug.timing && bug.name, String(seed)]);
  const known = controls.get(key);
  if (known !== undefined) return known;
  const result = run(withoutBug(bug), seed);
  const control = { problem: problemOf(result), coverage: result.coverage };
  if (control.problem === undefined) controls.set(key, control);
  return control;
}

/** Returns what is wrong with the seed's run without the bug, if anything. */
function controlFailureOf(bug: Bug, seed: bigint): string | undefined {
  const { problem } = controlOf(bug, seed);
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
