import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { BROKEN_LINKS } from "./index.ts";

// The long suite `broken-links` has all patterns.
test.each([
  ["one node cannot dial another", 3, 1n],
  ["the first node's port is closed", 3, 20n],
  ["the second node's port is closed", 3, 33n],
  ["the third node's port is closed", 3, 10n],
  ["each node can dial only the next", 3, 25n],
  ["two nodes cannot talk", 3, 69n],
  ["a preferred leader and the coordinator are three hops apart", 5, 2n],
  ["seven paths are broken", 5, 3n],
  ["six paths are broken", 5, 8n],
])("requests are served while %s", (_, nodes, seed) => {
  expect(runSeed({ seed, steps: 0, nodes, shards: 3, profile: BROKEN_LINKS }).violation).toBeUndefined();
});
