import { expect, test } from "vitest";
import { CLUSTER_SUMS } from "./cluster-sums.ts";
import { runSeed } from "./run.ts";

test.each([1n, 2n, 3n])("the masters' replies add up, or one is an error, with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: CLUSTER_SUMS }).violation).toBeUndefined();
});
