import { LEVEL_NEWEST, LEVEL_SERVED_MIN } from "sherd/core/base";
import { PRESET_SETTINGS } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { SITUATIONS } from "../idle-workers/index.ts";
import { drawProfile } from "../profile.ts";
import { PROFILES, profileOf } from "../profiles.ts";
import { Random } from "../world/index.ts";
import { configurationOf } from "./configuration.ts";

const seeds = (count: number): bigint[] => Array.from({ length: count }, (_, at) => BigInt(at));

const runs = seeds(500).map((seed) => {
  const profile = drawProfile(new Random(seed).stream("profile"), "everything");
  return { ...profile, ...configurationOf(new Random(seed), profile, { seed, steps: 1 }) };
});

test("each workload meets each operator, size of cluster and kind of fault", () => {
  for (const workload of ["commands", "archive", "standby", "eviction"] as const) {
    const own = runs.filter((run) => run[workload]);
    const met = {
      members: own.some(({ changesMembers }) => changesMembers),
      leases: own.some(({ leases }) => leases),
      moves: own.some(({ moves }) => moves),
      oneShard: own.some(({ plan }) => plan.shards.length === 1),
      spareNodes: own.some(({ plan }) => plan.nodes.size > plan.shards[0]!.replicas.length),
    };
    expect(
      Object.entries(met).filter(([, hasMet]) => !hasMet),
      workload,
    ).toEqual([]);
    const missed = PROFILES["everything"]!.faults.filter((kind) => !own.some(({ faults }) => faults.weights[kind]));
    expect(missed, workload).toEqual([]);
  }
});

test("most runs have the default preset, and some have the preset cluster", () => {
  const shareOf = (settings: unknown) => runs.filter(({ plan }) => plan.settings === settings).length / runs.length;
  expect(shareOf(PRESET_SETTINGS.redis)).toBeGreaterThan(0.5);
  expect(shareOf(undefined)).toBeGreaterThan(0.1);
});

test("runs start with the last release or with this one", () => {
  const levels = new Set(runs.map(({ newDirectoryLevels }) => newDirectoryLevels.directoryLevel));
  expect(levels).toEqual(new Set([LEVEL_SERVED_MIN, LEVEL_NEWEST]));
});

test("everything gets half of a block of seeds, and each other profile one seed", () => {
  const others = Object.keys(PROFILES).filter((name) => name !== "everything");
  const block = seeds(2 * others.length).map(profileOf);
  expect(block.filter((name) => name !== "everything").sort()).toEqual(others.sort());
});

test("a driver's seeds select all its situations", () => {
  const own = seeds(10_000).filter((seed) => profileOf(seed) === "idle-workers");
  expect(new Set(own.map((seed) => seed % BigInt(SITUATIONS.length))).size).toBe(SITUATIONS.length);
});
