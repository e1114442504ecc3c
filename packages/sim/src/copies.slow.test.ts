import { expect, test } from "vitest";
import { COPIES, COPIES_SITUATIONS } from "./copies.ts";
import { runSeed } from "./run.ts";

test.each(COPIES_SITUATIONS.map(({ what }) => what))("a copy is refused if %s", (situation) => {
  expect(runSeed({ profile: COPIES, steps: 0, nodes: 3, shards: 1, seed: 1n, situation }).violation).toBeUndefined();
});
