/** Machines fail as a whole, also while the cluster grows or changes its number of replicas. */
import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { GROWTH, MACHINES, REPLICA_COUNT, SITUATIONS } from "./index.ts";

const violationOf = (seed: number, profile: string = MACHINES) =>
  runSeed({ seed: BigInt(seed), steps: 0, nodes: 3, shards: 2, profile, engine: "memory" }).violation;

test.for(SITUATIONS)("machines fail as a whole: %s", (situation) => {
  expect(violationOf(1 + SITUATIONS.indexOf(situation))).toBeUndefined();
});

test("one of three machines with three nodes each is lost and replaced", () => {
  expect(violationOf(1 + SITUATIONS.length + SITUATIONS.indexOf("loss"))).toBeUndefined();
});

test("the number of replicas rises and falls while machines fail", () => {
  expect(violationOf(1, REPLICA_COUNT)).toBeUndefined();
});

test("many replicas move at once to new nodes and into copysets, while machines fail", () => {
  expect(violationOf(1, GROWTH)).toBeUndefined();
});
