import { expect, test } from "vitest";
import { Summary } from "./report.ts";

test("a series with an undecided history does not exit with 0", () => {
  const summary = new Summary();
  const exitCodes = [0, 1, 0].map((undecided) => {
    summary.add({
      seed: "1",
      hash: "",
      virtualMs: 1,
      operations: 1,
      undecided,
      coverage: [],
      pauses: [],
      failure: undefined,
    });
    return summary.exitCode;
  });
  expect(exitCodes).toEqual([0, 3, 3]);
});
