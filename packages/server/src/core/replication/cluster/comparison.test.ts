import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { addMismatch, comparisonOf, describeMismatch } from "./comparison.ts";

const FOUND = { group: groupId(1), atMs: 1, nodes: ["n1"], isCorruption: false, rows: [] };

test("a full list says how many mismatches it has dropped", () => {
  let record = comparisonOf({});
  for (let id = 1; id <= 35; id += 1) record = addMismatch({ ...FOUND, outcome: "rebuilt" })(record, id);
  expect(record.mismatches).toHaveLength(32);
  expect(record.mismatches.map(describeMismatch).filter((text) => text.includes("dropped"))).toEqual([
    expect.stringContaining("dropped from the full list: 3)"),
  ]);
});

test("a mismatch that is found again names its latest file", () => {
  const first = addMismatch({ ...FOUND, outcome: "undecided", file: "old" })(comparisonOf({}), 1);
  const second = addMismatch({ ...FOUND, outcome: "undecided", file: "new", atMs: 2 })(first, 2);
  expect(second.mismatches).toMatchObject([{ id: 1, atMs: 1, file: "new" }]);
});
