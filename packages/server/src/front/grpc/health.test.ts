import { expect, test } from "vitest";
import { isHealthy } from "./health.ts";

test.each([
  [["catching-up"], [], true],
  [["catching-up"], ["catching-up"], false],
  [["catching-up", "no-leader"], [], false],
  [["no-leader"], [], false],
  [["index-rebuilding"], [], true],
] as const)("unready for %j and not serving for %j: healthy is %s", (kinds, notServing, expected) => {
  const problems = kinds.map((kind) => ({ kind, unready: true, text: "" }));
  expect(isHealthy({ ready: false, problems, notServing })).toBe(expected);
});
