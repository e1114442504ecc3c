import { covers, NEED_NO_CASE, SPECS, specsOf, VALUES } from "@sherd/sim/examples";
import { expect, test } from "vitest";
import { exampleCases, NOT_TIMED } from "./examples.ts";
import { casesTable, type Result, summaryTable } from "./tables.ts";
import { GROWTH } from "./values.ts";

test.each(["resp", "proxy", "console"])(
  "every command has either a case through %s or a reason to need none",
  (via) => {
    const cases = exampleCases((one) => one.via === via && one.input === "small");
    const timed = new Set(
      cases.flatMap(({ name }) => specsOf({ text: name, commands: name.split(" | ").map((line) => line.split(" ")) })),
    );
    const reasons = [...NEED_NO_CASE, ...NOT_TIMED];
    const wrong = SPECS.filter((spec) => timed.has(spec) === reasons.some((reason) => covers(reason, spec)));
    expect(wrong.map(({ name }) => name)).toEqual([]);
  },
);

test("every kind of value has a large form", () => {
  expect(Object.keys(GROWTH)).toEqual(Object.keys(VALUES));
});

test("the worst ratio comes first, and the summary has the geometric means of the cases that have a ratio", () => {
  const result = (name: string, cpuUs: number, isRated = true): Result => ({
    via: "resp",
    input: "small",
    name,
    own: { cpuUs, wallUs: 30 },
    control: isRated ? { cpuUs: 1, wallUs: 10 } : undefined,
  });
  const results = [result("A", 2), result("B", 99, false), result("C | D", 8)];
  expect(casesTable(results, "Valkey")).toMatch(/small\/C \\\| D.+small\/A.+small\/B/s);
  expect(summaryTable(results, "Valkey").split("\n").slice(2)).toEqual([
    "| RESP, small values | 2 | 4.0 | 3.0 | 8.0: `C \\| D` |",
  ]);
});
