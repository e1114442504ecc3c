/** In the simulator, requests are served under every pattern of broken links among three nodes, and drawn ones among five. */
import { expect, test } from "vitest";
import { BROKEN_LINKS, SPARSE_LINKS } from "../../packages/sim/src/broken-links/index.ts";
import { PATTERNS_OF_THREE } from "../../packages/sim/src/broken-links/patterns.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

const runsOf = (nodes: number, length: number) => Array.from({ length }, (_, at) => ({ nodes, seed: BigInt(at + 1) }));

test.each([...runsOf(3, 2 * PATTERNS_OF_THREE), ...runsOf(5, 32)])("$nodes nodes, seed $seed", (run) => {
  expect(runSeed({ ...run, steps: 0, shards: 3, profile: BROKEN_LINKS }).violation).toBeUndefined();
});

test.each(runsOf(5, 16))("no node reaches all others, seed $seed", (run) => {
  expect(runSeed({ ...run, steps: 0, shards: 3, profile: SPARSE_LINKS }).violation).toBeUndefined();
});
