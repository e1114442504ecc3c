import { expect, test } from "vitest";
import type { Bug } from "../../packages/sim/src/bugs/index.ts";
import { checkBug } from "../../packages/sim/src/verdicts/index.ts";

/**
 * Declares one test per deliberate bug: the simulator must find the bug, and the same run without the bug must pass.
 */
export function testBugs(bugs: readonly Bug[]): void {
  test.each(bugs.map(({ name }) => name))("the simulation finds the bug %s", (name) => {
    const { failure, report } = checkBug(name);
    console.log(report);
    expect(failure).toBeUndefined();
  });
}
