import { expect, test } from "vitest";
import { runSeed } from "../run.ts";

test("restores from an archive have the writes of their time", { timeout: 240_000 }, () => {
  const { violation, coverage } = runSeed({
    seed: 9n,
    profile: "archive",
    steps: 200,
    nodes: 3,
    shards: 2,
    engine: "memory",
  });
  expect(violation).toBeUndefined();
  expect(coverage.of("archiver: deferred a round")).toBeGreaterThan(0);
  expect(coverage.of("archive: restored to a time")).toBeGreaterThan(5);
  expect(coverage.of("archive: restored before a marker")).toBeGreaterThan(0);
});

test("a standby has whole transactions, and equals its source once it is drained", { timeout: 240_000 }, () => {
  const { violation, coverage } = runSeed({
    seed: 4n,
    profile: "standby",
    steps: 400,
    nodes: 3,
    shards: 2,
    engine: "memory",
  });
  expect(violation).toBeUndefined();
  expect(coverage.of("standby: round")).toBeGreaterThan(5);
  expect(coverage.of("standby: drained")).toBe(2);
});
