import { expect, test } from "vitest";
import { PROBE_PREFIX, runSeed } from "./run.ts";
import { SCRIPT_CHURN } from "./script-churn.ts";

test("endless loads evict only unused scripts, and SCRIPT EXISTS sees each acknowledged load", () => {
  const { violation, coverage } = runSeed({ seed: 1n, steps: 0, nodes: 3, shards: 2, profile: SCRIPT_CHURN });
  expect(violation).toBeUndefined();
  expect(coverage.of(`${PROBE_PREFIX}scripts: loaded script evicted`)).toBeGreaterThan(0);
});
