import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { LAGGING_REPLICA, SITUATIONS } from "./index.ts";

test.each(Object.keys(SITUATIONS))("%s while clients write", (situation) => {
  const seed = BigInt(Object.keys(SITUATIONS).indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: LAGGING_REPLICA }).violation).toBeUndefined();
});
