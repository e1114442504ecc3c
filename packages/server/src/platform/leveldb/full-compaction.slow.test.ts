import fc from "fast-check";
import { expect, test } from "vitest";
import { DISK_RESERVE_BYTES } from "../../core/base/index.ts";
import type { FullCompactionStatus } from "../../core/env/index.ts";
import { FullCompaction } from "./full-compaction.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";
import { noiseOf, textOf } from "./testing/values.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const PLENTY = 2 ** 40;
const TEXT = textOf("text", 16 * KIB);

/** Writes one uncompressed table of 1 MiB for each value of 16 KiB, and then turns compression on. */
function filled(...values: Uint8Array[]): { files: MemoryFiles; rows: Rows } {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  for (const [table, value] of values.entries()) {
    rows.write(Object.fromEntries(Array.from({ length: 64 }, (_, n) => [`rows${table}-${n}`, value])));
    rows.writeTablesAndCompact();
  }
  rows.database.setCompression(true);
  return { files, rows };
}

function compact(rows: Rows, freeBytes: () => number = () => PLENTY): FullCompactionStatus {
  const compaction = new FullCompaction(rows.database);
  compaction.control("start");
  while (compaction.canStep) compaction.step(freeBytes());
  return compaction.control("status");
}

function contentsOf({ database }: Rows, snapshot = 0): string {
  const limits = { rowsMax: 1_000, bytesMax: 100 * MIB, values: true };
  return Buffer.from(database.range(Buffer.from("a"), Buffer.from("z"), limits, snapshot)).toString("latin1");
}

test("tables are converted in both directions", () => {
  const { files, rows } = filled(TEXT, TEXT);
  const [bytesBefore, contents] = [files.tableBytes, contentsOf(rows)];
  expect(compact(rows)).toMatchObject({
    state: "ended",
    tables: 2,
    tablesDone: 2,
    bytesBefore,
    bytes: files.tableBytes,
  });
  expect(files.tableBytes).toBeLessThan(bytesBefore / 2);
  rows.database.setCompression(false);
  expect(compact(rows, () => 2 * DISK_RESERVE_BYTES)).toMatchObject({ state: "ended", tablesWithoutSpace: 2 });
  expect(compact(rows).bytes).toBe(bytesBefore);
  expect(contentsOf(rows) === contents).toBe(true);
});

test("after a stop and a restart, only the remaining tables are rewritten", () => {
  const { files, rows } = filled(noiseOf("noise", 16 * KIB), TEXT);
  const compaction = new FullCompaction(rows.database);
  compaction.control("start");
  while (compaction.control("status").tablesDone === 0) compaction.step(PLENTY);
  expect(compaction.control("stop")).toMatchObject({ state: "stopped", tablesDone: 1 });
  expect(compaction.canStep).toBe(false);
  const [, converted] = files.tables;
  const again = new Rows(files);
  again.database.setCompression(true);
  expect(compact(again).tablesDone).toBe(2);
  expect(files.tables[0]).toBe(converted);
});

test("it drops deleted rows that are too few for reclamation", () => {
  const { files, rows } = filled(TEXT);
  const { bytes } = compact(rows);
  rows.write({ "rows0-3": null, "rows0-40": null });
  rows.writeTablesAndCompact();
  expect(compact(rows).bytes / bytes).toBeCloseTo(62 / 64);
  expect(files.tables).toHaveLength(1);
});

test("on a nearly full disk, a table waits for the space that others free, or is reported", () => {
  const { files, rows } = filled(noiseOf("noise", 16 * KIB), TEXT, TEXT);
  const { writtenBytes, tableBytes } = files;
  expect(compact(rows, () => MIB / 2)).toMatchObject({ state: "ended", tablesDone: 0, tablesWithoutSpace: 3 });
  expect(files.writtenBytes).toBe(writtenBytes);
  expect(compact(rows, () => tableBytes + 1.2 * MIB - files.tableBytes)).toMatchObject({ tablesDone: 3 });
  const stuck = filled(noiseOf("noise", 16 * KIB), TEXT);
  expect(compact(stuck.rows, () => MIB)).toMatchObject({ state: "ended", tablesDone: 1, tablesWithoutSpace: 1 });
  expect(stuck.files.tables).toHaveLength(2);
});

test("a corrupt table is reported and left as it is", () => {
  const { files, rows } = filled(TEXT, TEXT);
  const corrupt = files.tables[0] as string;
  files.contents.get(corrupt)?.fill(0xff, 50 * KIB, 50 * KIB + 8);
  expect(compact(rows)).toMatchObject({ state: "ended", tablesDone: 1, corruptTables: 1 });
  expect(files.tables).toContain(corrupt);
});

const KEYS = Array.from({ length: 8 }, (_, n) => `rows${n}`);
const batches = fc.dictionary(fc.constantFrom(...KEYS), fc.option(fc.integer({ min: 1, max: 3_000 }), { freq: 3 }));
const kinds = fc.constantFrom("write", "table", "table", "snapshot", "release", "compact");
const steps = fc.array(fc.record({ kind: kinds, batch: batches }), { minLength: 30, maxLength: 40 });

test("neither reads nor open snapshots notice it", { timeout: 60_000 }, () => {
  const states = new Set<string>();
  const property = fc.property(steps, (actions) => {
    const rows = new Rows(new MemoryFiles(), { memtableBytes: 64 * KIB });
    const { database } = rows;
    const snapshots: number[] = [];
    const observe = () => [
      rows.get(...KEYS).values.map((value) => value?.length),
      [0, ...snapshots].map((snapshot) => contentsOf(rows, snapshot)),
    ];
    for (const { kind, batch } of actions) {
      const values = Object.entries(batch).map(
        ([key, size]) => [key, size === null ? null : "x".repeat(size)] as const,
      );
      rows.write(Object.fromEntries(values));
      if (kind === "table") rows.writeTablesAndCompact();
      if (kind === "snapshot") snapshots.push(database.snapshot());
      if (kind === "release") for (const snapshot of snapshots.splice(0, 1)) database.release(snapshot);
      if (kind !== "compact") continue;
      const before = observe();
      database.setCompression(!database.compresses);
      states.add(`${compact(rows).state} ${snapshots.length > 0 ? "with" : "without"} snapshots`);
      expect(observe()).toEqual(before);
    }
  });
  fc.assert(property, { numRuns: 60 });
  expect([...states].sort()).toEqual(["ended with snapshots", "ended without snapshots", "waiting with snapshots"]);
});
