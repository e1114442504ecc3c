import { expect, test } from "vitest";
import { risksOfChange } from "./replicas-risks.ts";

test.each([
  ["aabbc", 3, 5, []],
  ["aabbc", 1, 3, []],
  ["aabbc", 4, 3, []],
  ["aabbc", 1, 1, []],
  ["abc", 3, 4, []],
  ["aabbc", 5, 3, ["1 of its nodes instead of 2"]],
  ["aabbc", 3, 1, ["loses its data"]],
  ["aabbc", 1, 2, ["either of its nodes"]],
  ["aabbc", 3, 4, ["no more failures than 3", "One zone"]],
  ["aaabc", 3, 5, ["One zone"]],
])("the risks in the zones %s, from %i to %i replicas", (zones, before, after, expected) => {
  const nodes = zones.split("").map((zone, at) => ({ name: `n${at}`, machine: `m${at}`, zone, leaving: undefined }));
  expect(risksOfChange(nodes, before, after)).toEqual(expected.map((text) => expect.stringContaining(text)));
});
