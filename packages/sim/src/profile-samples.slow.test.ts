/** One run of each profile whose other situations are in the long suites `simulated-*`. */
import { expect, test } from "vitest";
import { FAULTY_DISKS } from "./faulty-disks/index.ts";
import { LAGGING_REPLICA } from "./lagging-replica/index.ts";
import { GROWTH, MACHINES, REPLICA_COUNT } from "./machines/index.ts";
import { POOR_LINKS } from "./poor-links/index.ts";
import { runSeed } from "./run.ts";

test.each([
  { profile: MACHINES, seed: 1n, engine: "memory" },
  { profile: REPLICA_COUNT, seed: 1n, engine: "memory" },
  { profile: GROWTH, seed: 1n, engine: "memory" },
  { profile: FAULTY_DISKS, seed: 5n },
  { profile: POOR_LINKS, seed: 8n },
  { profile: LAGGING_REPLICA, seed: 1n },
] as const)("the profile $profile finds no violation", (run) => {
  expect(runSeed({ ...run, steps: 0, nodes: 3, shards: 2 }).violation).toBeUndefined();
});
