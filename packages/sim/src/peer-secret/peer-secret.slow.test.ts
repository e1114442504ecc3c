import { expect, test } from "vitest";
import { seedsFrom } from "../../../server/src/core/base/testing/scale.ts";
import { runSeed } from "../run.ts";
import { PEER_SECRET, PEER_SECRET_SITUATIONS } from "./index.ts";

test.each(PEER_SECRET_SITUATIONS.map(({ what }) => what))("only members get in if %s", (situation) => {
  for (const seed of seedsFrom(1n, 2)) {
    const { violation } = runSeed({ profile: PEER_SECRET, steps: 0, nodes: 3, shards: 1, seed, situation });
    expect(violation).toBeUndefined();
  }
});
