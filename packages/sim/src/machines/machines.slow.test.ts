import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { MACHINES, SITUATIONS } from "./index.ts";

const violationOf = (seed: number) =>
  runSeed({ seed: BigInt(seed), steps: 0, nodes: 3, shards: 2, profile: MACHINES, engine: "memory" }).violation;

test.for(SITUATIONS)("machines fail as a whole: %s", (situation) => {
  expect(violationOf(1 + SITUATIONS.indexOf(situation))).toBeUndefined();
});

test("one of three machines with three nodes each is lost and replaced", () => {
  expect(violationOf(1 + SITUATIONS.length + SITUATIONS.indexOf("loss"))).toBeUndefined();
});
