/** Workers that wait in blocking pops cost little, and still get their jobs. */
import { expect, test } from "vitest";
import { IDLE_WORKERS, SITUATIONS } from "../../packages/sim/src/idle-workers/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

test.each(SITUATIONS)("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: IDLE_WORKERS }).violation).toBeUndefined();
});
