import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { scoreIn } from "./score.ts";

test("a decimal score is the double that is nearest to its text", () => {
  fc.assert(
    fc.property(fc.stringMatching(/^-?0{0,9}\d{1,17}(\.0{0,9}\d{0,12})?$/), (text) => {
      expect(scoreIn(latin1Bytes(text))).toBe(Number(text));
    }),
    { numRuns: 2_000, examples: [["-0"], ["9007199254740993"], ["900719925474099.3"], ["0.00000000000000000001"]] },
  );
});

test.each(["", "-", ".", "-.", "1.2.3", "1..", "--1", "1-", "1 "])("%j is not a score", (text) => {
  expect(scoreIn(latin1Bytes(text))).toBeNaN();
});
