import { expect, test } from "vitest";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

const ROOM = 2 ** 40;
const VALUE = new Uint8Array(1_000);

const keys = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `queue ${`${from + n}`.padStart(8, "0")}`);
const all = (names: readonly string[], value: Uint8Array | null): Record<string, Uint8Array | null> =>
  Object.fromEntries(names.map((name) => [name, value]));

test("a busy queue gives back the space of its past backlog", () => {
  const files = new MemoryFiles();
  const rows = new Rows(files, { tableBytes: 1 << 20 });
  rows.database.setCompactionPolicy({ tables: 2, tablesMax: 3, lsmLevel1Bytes: 256 << 10 });
  const [backlog, length, step, total] = [8_000, 500, 250, 20_000];
  for (let first = 0, end = 0; end < total; end += step) {
    const consumed = end < backlog ? 0 : end + step - length - first;
    rows.write({ head: `${end}`, ...all(keys(end, step), VALUE), ...all(keys(first, consumed), null) });
    first += consumed;
    rows.writeTablesAndCompact();
    rows.database.sweep(ROOM);
  }
  expect(files.tableBytes).toBeLessThan(2.5 * length * VALUE.length);
  const { values } = rows.get(...keys(0, total));
  expect(values.findIndex(Boolean)).toBe(total - length);
  expect(values.filter(Boolean)).toHaveLength(length);
});

/** A table of 100 rows in LSM level 2, and the deletion of some of them in the memtable. */
function deleting(count: number): Rows {
  const rows = new Rows(new MemoryFiles());
  rows.write(all(keys(0, 100), VALUE));
  rows.writeTablesAndCompact();
  rows.write(all(keys(0, count), null));
  return rows;
}

const rewrites = (rows: Rows, freeBytes: number = ROOM): boolean =>
  [1, 2, 3].some(() => rows.database.sweep(freeBytes) === "rewritten");

test("a table that is mostly live is left alone", () => {
  const rows = deleting(35);
  rows.writeTablesAndCompact();
  expect(rewrites(rows)).toBe(false);
});

test("a rewrite waits for the deletions to be in a table, for engine snapshots, and for disk space", () => {
  const rows = deleting(80);
  expect(rewrites(rows)).toBe(false);
  rows.writeTablesAndCompact();
  const snapshot = rows.database.snapshot();
  expect(rewrites(rows)).toBe(false);
  rows.database.release(snapshot);
  expect(rewrites(rows, 1_000)).toBe(false);
  expect(rewrites(rows)).toBe(true);
  expect(rows.get(...keys(0, 100)).values.filter(Boolean)).toHaveLength(20);
});
