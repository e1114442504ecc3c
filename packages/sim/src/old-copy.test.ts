import { expect, test } from "vitest";
import { findBug } from "./bugs/index.ts";
import { oldCopyBugs } from "./bugs/old-copy-bugs.ts";
import { OLD_COPY, OLD_COPY_SITUATIONS } from "./old-copy.ts";
import { runSeed } from "./run.ts";

const RUN = { profile: OLD_COPY, steps: 0, nodes: 3, shards: 1 };

test.each(OLD_COPY_SITUATIONS.map(({ what }, at) => [what, at] as const))("an old copy is noticed when %s", (_, at) => {
  expect(runSeed({ ...RUN, seed: BigInt(at) }).violation).toBeUndefined();
});

// This is a known limit (docs/run/operations.md, Volume snapshots): the logs agree in every index and term.
test("only the comparison notices a split within one term that another election has followed", () => {
  expect(runSeed({ ...RUN, seed: 1149466698n }).violation?.invariant).toBe("the comparison finds equal replicas");
});

test.each(oldCopyBugs)("the run fails when $what", (bug) => {
  expect(findBug(bug).failure).toBeUndefined();
});
