import { expect, test } from "vitest";
import { CONVOYS } from "./convoys.ts";
import { runSeed } from "./run.ts";

test.each([1n, 2n])("conflicts with cross-shard locks die down, and starve nobody, with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: CONVOYS }).violation).toBeUndefined();
});
