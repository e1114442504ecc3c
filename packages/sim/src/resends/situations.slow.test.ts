/** Messages that wait for a full link neither fail nor are sent twice. */
import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { RESENDS, SITUATIONS } from "./index.ts";

test.each(SITUATIONS)("%s for a full link, and nothing fails or is sent twice", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: RESENDS }).violation).toBeUndefined();
});

test("nothing is sent twice while the appends of a leader that is not the preferred one wait", () => {
  const run = { seed: 1394619086n, steps: 0, nodes: 3, shards: 2, profile: RESENDS, situation: "appends wait" };
  expect(runSeed(run).violation).toBeUndefined();
});
