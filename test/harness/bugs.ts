import { expect, test } from "vitest";
import { findBug, runWithoutBug } from "../../packages/sim/src/bugs/find.ts";
import { type Bug, settingOf } from "../../packages/sim/src/bugs/index.ts";

/** The number of seeds to try for each bug, starting with the seed that the bug names. */
const SEEDS_MAX = 40;

/**
 * Declares one test per deliberate bug: the simulator must find the bug, and the same run without the bug must pass.
 */
export function testBugs(bugs: readonly Bug[]): void {
  /** The runs that have already passed without a bug. They are cached because many bugs are found by the same run. */
  const passed = new Set<string>();
  test.each(bugs)("the simulation finds it when $what ($name)", (bug) => {
    const found = findBug(bug, bug.foundBySeed, SEEDS_MAX);
    if (found === undefined) return expect.unreachable(`not found by ${SEEDS_MAX} seeds`);
    console.log(`${bug.name}: seed ${found.seed}: ${found.violation?.invariant}`);
    const run = `${JSON.stringify(settingOf(bug))} ${found.seed}`;
    if (passed.has(run)) return;
    // The control run shows that the bug causes the violation, and not the simulator.
    expect(runWithoutBug(bug, found.seed)).toMatchObject({ violation: undefined, undecided: 0 });
    passed.add(run);
  });
}
