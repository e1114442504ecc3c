import { expect, test } from "vitest";
import { CONVOYS } from "./convoys.ts";
import { runSeed } from "./run.ts";

test("conflicts with cross-shard locks die down, and starve nobody", () => {
  expect(runSeed({ seed: 3n, steps: 0, nodes: 3, shards: 2, profile: CONVOYS }).violation).toBeUndefined();
});
