/** One run of each profile whose other situations are in the long suites `simulated-*`. */
import { expect, test } from "vitest";
import { CUT_OFF } from "./cut-off/index.ts";
import { IDLE_WORKERS } from "./idle-workers/index.ts";
import { LAGGING_REPLICA } from "./lagging-replica/index.ts";
import { LEADER_RETURN } from "./leader-return/index.ts";
import { POOR_LINKS } from "./poor-links/index.ts";
import { runSeed } from "./run.ts";

test.each([
  { profile: POOR_LINKS, seed: 8n },
  { profile: LAGGING_REPLICA, seed: 1n },
  { profile: LEADER_RETURN, seed: 3n, shards: 9 },
  { profile: IDLE_WORKERS, seed: 1n, shards: 1 },
  { profile: CUT_OFF, seed: 1n, shards: 1 },
] as const)("the profile $profile finds no violation", (run) => {
  expect(runSeed({ steps: 0, nodes: 3, shards: 2, ...run }).violation).toBeUndefined();
});
