/** Clients leave a node that is cut off. */
import { expect, test } from "vitest";
import { CUT_OFF, SITUATIONS } from "../../packages/sim/src/cut-off/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

test.each(SITUATIONS)("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: CUT_OFF }).violation).toBeUndefined();
});
