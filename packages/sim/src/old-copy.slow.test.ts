import { expect, test } from "vitest";
import { OLD_COPY, OLD_COPY_SITUATIONS } from "./old-copy.ts";
import { runSeed } from "./run.ts";

const RUN = { profile: OLD_COPY, steps: 0, nodes: 3, shards: 1 };

test.each(OLD_COPY_SITUATIONS.map(({ what }, at) => [what, at] as const))("an old copy is noticed when %s", (_, at) => {
  expect(runSeed({ ...RUN, seed: BigInt(at) }).violation).toBeUndefined();
});

test("a split that indexes and terms hide is found, and both sides are kept", () => {
  const runs = [1149466698n, 10n, 25n].map((seed) => runSeed({ ...RUN, seed }));
  expect(runs.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(runs.some(({ coverage }) => coverage.of("old copy: indexes and terms hide the split") > 0)).toBe(true);
});
