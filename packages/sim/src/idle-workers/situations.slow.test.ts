import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { IDLE_WORKERS, SITUATIONS } from "./index.ts";

test.each(SITUATIONS)("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: IDLE_WORKERS }).violation).toBeUndefined();
});
