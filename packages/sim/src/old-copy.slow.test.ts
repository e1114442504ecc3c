import { expect, test } from "vitest";
import { OLD_COPY, OLD_COPY_SITUATIONS } from "./old-copy.ts";
import { runSeed } from "./run.ts";

const RUN = { profile: OLD_COPY, steps: 0, nodes: 3, shards: 1 };
const EVIDENCE_ERASED = "old copy: a restart without stored histories erases the evidence of a split";

test.each(OLD_COPY_SITUATIONS.map(({ what }, at) => [what, at] as const))("an old copy is noticed when %s", (_, at) => {
  expect(runSeed({ ...RUN, seed: BigInt(at) }).violation).toBeUndefined();
});

test("a split that indexes and terms hide is found, and both sides are kept", () => {
  const runs = [
    runSeed({ ...RUN, seed: 1149466698n, situation: OLD_COPY_SITUATIONS[3]?.what }),
    ...[10n, 25n].map((seed) =>
      runSeed({ ...RUN, seed, situation: "an election follows the second leader of a term" }),
    ),
  ];
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.some(({ coverage }) => coverage.of("old copy: indexes and terms hide the split") > 0)).toBe(true);
});

test("a split whose evidence a restart has erased is left to the operator, and both sides are kept", () => {
  const runs = [1n, 2n, 3n].map((seed) =>
    runSeed({ ...RUN, seed, situation: "a restart has erased the evidence of a split" }),
  );
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.some(({ coverage }) => coverage.of(EVIDENCE_ERASED) > 0)).toBe(true);
});
