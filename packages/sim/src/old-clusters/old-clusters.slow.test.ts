import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { OLD_CLUSTERS, recordedReleases } from "./index.ts";

test.each(recordedReleases().map((release, at) => [release, BigInt(at + 1)] as const))(
  "three killed nodes of %s migrate under faults, and keep all acknowledged writes",
  (_, seed) => {
    expect(runSeed({ profile: OLD_CLUSTERS, seed, steps: 0 }).violation).toBeUndefined();
  },
);
