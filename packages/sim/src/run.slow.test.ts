import { expect, test } from "vitest";
import { goalOfRegression, regressions } from "./regressions/runs.ts";
import { runSeed } from "./run.ts";
import { search } from "./seeds/index.ts";

const small = { steps: 300, nodes: 3, shards: 2 };
/** A history that the checker cannot decide proves nothing. */
const PASSED = { violation: undefined, undecided: 0 };

test("the same seed produces the same trace, and another seed a different one", {
  timeout: 240_000,
}, () => {
  const first = runSeed({ ...small, seed: 11n });
  const second = runSeed({ ...small, seed: 11n });
  const other = runSeed({ ...small, seed: 12n });
  expect(first).toMatchObject(PASSED);
  expect(second.hash).toBe(first.hash);
  expect(second.virtualMs).toBe(first.virtualMs);
  expect(other.hash).not.toBe(first.hash);
});

test.each([1, 5])("%d nodes keep what they acknowledged", { timeout: 240_000 }, (nodes) => {
  expect(runSeed({ ...small, nodes, seed: 1n })).toMatchObject(PASSED);
});

for (const regression of regressions) {
  test(regression.what, { timeout: 600_000 }, () => {
    expect(search(goalOfRegression(regression)).failure).toBeUndefined();
  });
}
