import { expect, test } from "vitest";
import { SELDOM, SOON } from "./merging.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

test("tables that waited for more are merged once room is scarce, without a further write", () => {
  const files = new MemoryFiles();
  const tables = (): number => [...files.contents.keys()].filter((name) => name.endsWith(".ldb")).length;
  const rows = new Rows(files);
  rows.database.setMerging(SELDOM);
  for (let n = 1; n <= 9; n += 1) {
    rows.write({ a: `${n}`, b: `${n}` });
    rows.settle();
  }
  // The first two went to deeper levels at once.
  expect(tables()).toBe(9);
  rows.database.setMerging(SOON);
  rows.work();
  expect(tables()).toBe(2);
  expect(rows.get("a").values).toEqual([new TextEncoder().encode("9")]);
});

test("where room is scarce, a flush waits for the merge of the tables before it", () => {
  const rows = new Rows(new MemoryFiles());
  rows.database.setMerging(SELDOM);
  for (let n = 1; n <= 2 + SOON.tablesMax; n += 1) {
    rows.write({ a: `${n}` });
    rows.settle();
  }
  rows.write({ a: "last" });
  expect(rows.database.mustWait(true)).toBe(false);
  rows.database.setMerging(SOON);
  expect(rows.database.mustWait(true)).toBe(true);
  rows.work();
  expect(rows.database.mustWait(true)).toBe(false);
});
