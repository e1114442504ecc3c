import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { FENCE } from "./index.ts";

test.each([1n, 2n])("the fence holds with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: FENCE }).violation).toBeUndefined();
});
