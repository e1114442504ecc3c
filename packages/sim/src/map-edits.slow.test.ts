import { expect, test } from "vitest";
import { MAP_EDIT_SITUATIONS, MAP_EDITS } from "./map-edits.ts";
import { runSeed } from "./run.ts";

const runs = MAP_EDIT_SITUATIONS.flatMap(({ name }) => [1n, 2n, 3n].map((seed) => [name, seed] as const));

test.each(runs)("an edit whose reply is lost takes effect once: %s, seed %s", (situation, seed) => {
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: MAP_EDITS, situation }).violation).toBeUndefined();
});
