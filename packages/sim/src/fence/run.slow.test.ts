import { expect, test } from "vitest";
import { seedsFrom } from "../../../server/src/core/base/testing/scale.ts";
import { runSeed } from "../run.ts";
import { FENCE } from "./index.ts";

test.each(seedsFrom(1n, 1))("the fence holds with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: FENCE }).violation).toBeUndefined();
});
