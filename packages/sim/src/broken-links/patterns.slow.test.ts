import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { BROKEN_LINKS } from "./index.ts";

// The long suite `broken-links` has all patterns.
test.each([
  ["the first node's port is closed", 3, 20n],
  ["two nodes cannot talk", 3, 69n],
  ["a preferred leader and the coordinator are three hops apart", 5, 2n],
])("requests are served while %s", (_, nodes, seed) => {
  expect(runSeed({ seed, steps: 0, nodes, shards: 3, profile: BROKEN_LINKS }).violation).toBeUndefined();
});
