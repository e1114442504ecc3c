import { expect, test } from "vitest";
import { oldCopyBugs } from "./bugs/old-copy-bugs.ts";
import { OLD_COPY, OLD_COPY_SITUATIONS } from "./old-copy.ts";
import { runSeed } from "./run.ts";

const RUN = { profile: OLD_COPY, steps: 0, nodes: 3, shards: 1 };

test.each(OLD_COPY_SITUATIONS.map(({ what }, at) => [what, at] as const))("an old copy is noticed when %s", (_, at) => {
  expect(runSeed({ ...RUN, seed: BigInt(at) }).violation).toBeUndefined();
});

test.each(oldCopyBugs)("the run fails when $what", ({ make, foundBySeed }) => {
  expect(runSeed({ ...RUN, seed: foundBySeed, sabotage: make() }).violation?.invariant).toMatch(
    /refused|reported|equal replicas/,
  );
});
