/** A lagging replica catches up while clients write, in each situation of its profile. */
import { expect, test } from "vitest";
import { LAGGING_REPLICA, SITUATIONS } from "../../packages/sim/src/lagging-replica/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

test.each(Object.keys(SITUATIONS))("%s while clients write", (situation) => {
  const seed = BigInt(Object.keys(SITUATIONS).indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: LAGGING_REPLICA }).violation).toBeUndefined();
});
