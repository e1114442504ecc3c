/** Each mode of `ordered-pipelines` keeps its order under faults and while slots move. */
import { expect, test } from "vitest";
import { runSeed } from "./run.ts";
import { problemOf } from "./seeds/index.ts";

test.each(["default", "moves"])("each mode of ordered-pipelines keeps its order in the profile %s", (profile) => {
  const options = { steps: 500, nodes: 3, shards: 2, workloads: ["order-modes"], startsNew: true } as const;
  expect(problemOf(runSeed({ ...options, engine: "memory", profile, seed: 3_000n }))).toBeUndefined();
});
