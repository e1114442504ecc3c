import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { SUBSCRIBER_COUNTS } from "./subscriber-counts.ts";

test.each([1n, 2n, 3n, 4n])("scripts count subscribers with seed %s", (seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: SUBSCRIBER_COUNTS }).violation).toBeUndefined();
});
