import { expect, test } from "vitest";
import { runSeed } from "./run.ts";
import { problemOf } from "./seeds/index.ts";
import { FIRST_ORDER_MODES_SEED } from "./workload/index.ts";

test("each mode of ordered-pipelines keeps its order under faults", () => {
  const options = { steps: 300, nodes: 3, shards: 2, commandNames: ["sherd.option"], startsNew: true };
  expect(
    problemOf(runSeed({ ...options, engine: "memory", profile: "default", seed: FIRST_ORDER_MODES_SEED })),
  ).toBeUndefined();
});
