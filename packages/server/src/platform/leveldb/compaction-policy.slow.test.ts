import { expect, test } from "vitest";
import { LEVEL_2_VALUE_BYTES_MAX } from "../../core/base/index.ts";
import { compactionPolicyFor, EAGER, LAZY } from "./compaction-policy.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

test("the limits shrink in small steps as the disk fills", () => {
  let last = LAZY;
  for (let freeMib = 5_120; freeMib >= 0; freeMib -= 32) {
    const policy = compactionPolicyFor(freeMib * 2 ** 20);
    expect(last.tablesMax - policy.tablesMax).toBeOneOf([0, 1]);
    expect(policy.tablesMax).toBeGreaterThan(policy.tables);
    expect(policy.lsmLevel1Bytes / last.lsmLevel1Bytes).toBeGreaterThan(0.95);
    last = policy;
  }
  expect(last).toEqual(EAGER);
});

test("deferred tables are compacted once disk space is scarce, without a further write", () => {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  rows.database.setCompactionPolicy(LAZY);
  for (let n = 1; n <= 9; n += 1) {
    rows.write({ a: `${n}`, b: `${n}` });
    rows.writeTablesAndCompact();
  }
  // The first two went to deeper levels at once.
  expect(files.tables.length).toBe(9);
  rows.database.setCompactionPolicy(EAGER);
  rows.work();
  expect(files.tables.length).toBe(2);
  expect(rows.get("a").values).toEqual([new TextEncoder().encode("9")]);
});

test("when disk space is scarce, a flush waits for the compaction of earlier tables", () => {
  const rows = new Rows(new MemoryFiles());
  rows.database.setCompactionPolicy(LAZY);
  for (let n = 1; n <= 2 + EAGER.tablesMax; n += 1) {
    rows.write({ a: `${n}` });
    rows.writeTablesAndCompact();
  }
  rows.write({ a: "last" });
  expect(rows.database.mustWait(true)).toBe(false);
  rows.database.setCompactionPolicy(EAGER);
  expect(rows.database.mustWait(true)).toBe(true);
  rows.work();
  expect(rows.database.mustWait(true)).toBe(false);
});

test("few tables are compacted when they are as large as the first level", () => {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  rows.database.setCompactionPolicy({ ...LAZY, lsmLevel1Bytes: 2 ** 20 });
  const tables = Array.from({ length: 6 }, () => {
    rows.write({ a: new Uint8Array(300_000) });
    rows.writeTablesAndCompact();
    return files.tables.length;
  });
  // The first two went to deeper levels at once.
  expect(tables).toEqual([1, 2, 3, 4, 5, 2]);
});

test("each row is found in a table that has several filters, beside tables that lack it", () => {
  const rows = new Rows(new MemoryFiles());
  rows.database.setCompactionPolicy(LAZY);
  const keys = Array.from({ length: 40 }, (_, at) => `key ${at}`);
  rows.write(Object.fromEntries(keys.map((key, at) => [key, new Uint8Array(2 ** 20).fill(at)])));
  for (let n = 1; n <= 5; n += 1) {
    rows.writeTablesAndCompact();
    rows.write({ a: `${n}`, z: `${n}` });
  }
  expect(keys.map((key) => rows.get(key).values[0]?.at(-1))).toEqual(keys.map((_, at) => at));
  expect(rows.get("key 40").values).toEqual([undefined]);
});

test("as many tables as may wait are compacted, each with values of the largest size", { timeout: 60_000 }, () => {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  rows.database.setCompactionPolicy({ tables: 100, tablesMax: 100, lsmLevel1Bytes: 2 ** 30 });
  const value = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX);
  // The first two go to deeper levels at once.
  const last = 2 + LAZY.tablesMax;
  for (let n = 1; n <= last; n += 1) {
    rows.write({ a: value.fill(n) });
    rows.writeTablesAndCompact();
  }
  expect(files.tables.length).toBe(last);
  rows.database.setCompactionPolicy(LAZY);
  rows.work();
  expect(files.tables.length).toBe(2);
  expect(rows.get("a").values[0]?.at(-1)).toBe(last);
});
