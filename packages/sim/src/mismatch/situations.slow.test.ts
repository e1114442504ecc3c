import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { MISMATCH, MISMATCH_SITUATIONS } from "./index.ts";

const RUN = { profile: MISMATCH, steps: 0, nodes: 3, shards: 1, engine: "memory" } as const;

test.each(MISMATCH_SITUATIONS.map(({ what }, at) => [what, at] as const))("%s", (_, at) => {
  expect(runSeed({ ...RUN, seed: BigInt(at) }).violation).toBeUndefined();
});
