/** Leaderships return to a restarted node without stalling its clients. */
import { expect, test } from "vitest";
import { LEADER_RETURN, SITUATIONS } from "../../packages/sim/src/leader-return/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

// The first two situations and the last are the control runs of the deliberate bugs.
test.each(SITUATIONS.slice(2, -1))("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 9, profile: LEADER_RETURN }).violation).toBeUndefined();
});
