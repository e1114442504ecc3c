import { expect, test } from "vitest";
import { PRESET } from "./preset.ts";
import { runSeed } from "./run.ts";

test.each([1n, 2n, 3n, 4n])("all nodes follow the preset with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: PRESET }).violation).toBeUndefined();
});
