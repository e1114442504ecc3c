import { expect, test } from "vitest";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

const TABLES = 320;

class CountedFiles extends MemoryFiles {
  opened = 0;
  openNow = 0;

  override open(path: string, write: boolean): number {
    const file = super.open(path, write);
    this.opened += 1;
    this.openNow += 1;
    return file;
  }

  override close(file: number): void {
    super.close(file);
    this.openNow -= 1;
  }
}

/** Writes tables with a filter of 125 bytes each, and counts the files that a second read of each table opens. */
function reread(options: { tableCacheBytes: number; openTablesMax: number }): CountedFiles {
  const files = new CountedFiles();
  const rows = new Rows(files, options);
  const keyOf = (table: number, row: number): string => `${1_000 + table}:${row}`;
  for (let table = 0; table < TABLES; table += 1) {
    rows.write(Object.fromEntries(Array.from({ length: 100 }, (_, row) => [keyOf(table, row), "v"])));
    rows.writeTablesAndCompact();
  }
  const keys = Array.from({ length: TABLES }, (_, table) => keyOf(table, 0));
  rows.get(...keys);
  files.opened = 0;
  expect(rows.get(...keys).values.map((value) => value?.length)).toEqual(keys.map(() => 1));
  return files;
}

test("the table cache is limited by its bytes and by the number of open files, whichever is reached first", () => {
  expect(reread({ tableCacheBytes: 1 << 20, openTablesMax: 1_000 }).opened).toBe(0);
  expect(reread({ tableCacheBytes: 16 << 10, openTablesMax: 1_000 }).openNow).toBeLessThan(TABLES / 3);
  expect(reread({ tableCacheBytes: 1 << 20, openTablesMax: 100 }).openNow).toBeLessThanOrEqual(100);
});
