/** A simulation with large replies gives the same trace when it is repeated in one process. */
import { expect, test } from "vitest";
import { runSeed } from "../../packages/sim/src/run.ts";

test("a run with large replies does not depend on the runs before it", () => {
  const run = { seed: 700_000_082n, steps: 1_500, profile: "disk" };
  const first = runSeed(run);
  expect(first.coverage.of("probe: connection: large reply streamed")).toBeGreaterThan(0);
  expect(runSeed(run).hash).toBe(first.hash);
});
