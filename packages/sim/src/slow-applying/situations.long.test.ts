import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { SITUATIONS, SLOW_APPLYING } from "./index.ts";

test.each(SITUATIONS.map(({ name }, at) => [name, BigInt(at + 1)] as const))("%s", (_, seed) => {
  expect(runSeed({ profile: SLOW_APPLYING, seed, steps: 0, nodes: 3, shards: 1 }).violation).toBeUndefined();
});
