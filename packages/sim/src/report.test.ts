import { expect, test } from "vitest";
import { SECONDS } from "./availability/index.ts";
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

test.each([
  { probed: 200, judged: 100, isEnough: true },
  { probed: 200, judged: 99, isEnough: false },
  { probed: 0, judged: 0, isEnough: false },
])("$judged of $probed seconds without an excuse meet a floor of 50 %: $isEnough", ({ probed, judged, isEnough }) => {
  const summary = new Summary();
  summary.add({
    seed: "1",
    hash: "",
    virtualMs: 1,
    operations: 1,
    undecided: 0,
    coverage: [
      [SECONDS.probed, probed],
      [SECONDS.judged, judged],
    ],
    pauses: [],
    failure: undefined,
  });
  expect(summary.judgedTooLittle(50) === undefined).toBe(isEnough);
});
