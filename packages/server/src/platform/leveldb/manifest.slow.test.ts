import { describe, expect, test, vi } from "vitest";
import { CrashingFiles } from "./testing/crashing-files.ts";
import { manifestOf, newTable, TAG, withEdits } from "./testing/manifest.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { PATH, Rows } from "./testing/rows.ts";

const EAGER = { manifestRewriteBytesMin: 0 };

const numbers = (from: number, count: number): number[] => Array.from({ length: count }, (_, n) => from + n);
const texts = (rows: Rows, ...keys: string[]): unknown[] =>
  rows.get(...keys).values.map((value) => value && Buffer.from(value).toString());
const manifestFiles = (files: MemoryFiles): string[] =>
  [...files.contents.keys()].filter((path) => /MANIFEST|dbtmp/.test(path));

/** Writes a table, which sets the key `a` to `round`. */
function flush(rows: Rows, round: number): void {
  rows.write({ a: `${round}` });
  rows.writeTablesAndCompact();
}

/** A closed database in which `old` is "1", with more edits in its manifest. */
function storeWith(edits: readonly (readonly number[])[]): MemoryFiles {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  rows.write({ a: "first", old: "1" });
  rows.writeTablesAndCompact();
  rows.database.close();
  files.contents.set(manifestOf(files), withEdits(files.contents.get(manifestOf(files)) as Uint8Array, edits));
  return files;
}

test("the manifest and the memory of a running database stay small", () => {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  const sizes = new Map<string, number>();
  let warmBytes = 0;
  for (const round of numbers(1, 4_000)) {
    flush(rows, round);
    sizes.set(manifestOf(files), files.size(manifestOf(files)));
    if (round === 1_000) warmBytes = rows.database.memoryBytes;
  }
  expect(Math.max(...sizes.values())).toBeLessThan(65 << 10);
  expect(sizes.size).toBeLessThan(10);
  expect(manifestFiles(files)).toEqual([manifestOf(files)]);
  expect(rows.database.memoryBytes).toBeLessThanOrEqual(warmBytes + (64 << 10));
  expect(texts(new Rows(files), "a")).toEqual(["4000"]);
});

test("recovery needs no memory for former tables", () => {
  const edits = numbers(1, 200).flatMap((n) => [
    numbers(500 * n, 500).flatMap(newTable),
    numbers(500 * n, 500).flatMap((table) => [TAG.deletedTable, 6, table]),
  ]);
  const files = storeWith([[TAG.nextFile, 200_000], ...edits]);
  const rows = new Rows(files);
  expect(rows.database.memoryBytes).toBeLessThan(new Rows(storeWith([])).database.memoryBytes + (1 << 20));
  expect(texts(rows, "old")).toEqual(["1"]);
  expect(files.size(manifestOf(files))).toBeLessThan(200);
});

test("a manifest of many live tables keeps them all, and is not rewritten for its size alone", () => {
  const files = storeWith([
    [TAG.nextFile, 20_000],
    ...numbers(1, 20).map((n) => numbers(500 * n, 500).flatMap(newTable)),
  ]);
  const rows = new Rows(files, EAGER);
  const manifest = manifestOf(files);
  for (const round of numbers(1, 5)) flush(rows, round);
  expect(manifestOf(files)).toBe(manifest);
  expect(new Rows(files).database.lsmState().lsmLevelBytes[6]).toBe(10_000 * 100);
});

test.each([10 ** 6, 2 ** 31, 2 ** 32, 2 ** 48])("file numbers and sequence numbers pass %d", (boundary) => {
  const files = storeWith([[TAG.nextFile, boundary - 5, TAG.lastSequence, boundary - 3]]);
  const rows = new Rows(files, EAGER);
  expect(rows.database.currentLog).toBeLessThan(boundary);
  for (const round of numbers(1, 20)) {
    flush(rows, round);
    expect(texts(rows, "a")).toEqual([`${round}`]);
  }
  rows.reclaim();
  rows.write({ logged: "2" });
  expect(rows.database.oldestLog).toBeGreaterThan(boundary);
  expect(files.list(PATH)).toContain(`${rows.database.currentLog}.log`);
  expect(files.list(PATH).length).toBeLessThan(8);
  expect(texts(new Rows(files), "a", "old", "logged")).toEqual(["20", "1", "2"]);
});

test("the names of an interrupted rewrite are not used again, because their removal may come late", () => {
  const files = storeWith([]);
  const leftovers = numbers(10, 80).flatMap((n) => [`${PATH}/MANIFEST-0000${n}`, `${PATH}/0000${n}.dbtmp`]);
  for (const path of leftovers) files.contents.set(path, new Uint8Array(0));
  const open = vi.spyOn(files, "open");
  const rows = new Rows(files, EAGER);
  expect(manifestFiles(files)).toEqual([manifestOf(files)]);
  for (const round of numbers(1, 20)) flush(rows, round);
  expect(open.mock.calls.filter(([path]) => leftovers.includes(path))).toEqual([]);
});

const SWITCH = [
  "create MANIFEST",
  "write MANIFEST",
  "sync MANIFEST",
  "create dbtmp",
  "write dbtmp",
  "sync dbtmp",
  "rename dbtmp",
  "sync directory",
];
const kindOf = (step: string): string => step.replace(`${PATH}/`, "").replace(/[-.\d]/g, "");

/** A database whose manifest is rewritten by the next edit, and that takes a write at each yield. */
class DueRewrite {
  readonly files: CrashingFiles = new CrashingFiles();
  readonly rows: Rows = new Rows(this.files, { manifestRewriteBytesMin: 5_000 }, () => this.#onYield());
  readonly acknowledged: string[] = [];
  takesWrites = false;
  flushesInCompaction = false;

  constructor() {
    for (const round of numbers(1, 3)) flush(this.rows, round);
    // The manifest records the last key of each table.
    this.write("z".repeat(5_000));
    flush(this.rows, 4);
  }

  write(key: string): void {
    this.rows.write({ [key]: "1" });
    this.acknowledged.push(key);
  }

  compact(): void {
    this.rows.database.setCompactionPolicy({ tables: 2, tablesMax: 12, lsmLevel1Bytes: 1 << 20 });
    this.rows.work();
  }

  /** Checks that the database would survive a crash now. */
  expectRecovery(step: string): void {
    for (const files of this.files.crashes()) {
      const current = manifestOf(files);
      const rows = new Rows(files);
      expect(texts(rows, "a", ...this.acknowledged), step).toEqual(["4", ...this.acknowledged.map(() => "1")]);
      expect(manifestFiles(files), step).toEqual([manifestOf(files)]);
      // Overwriting that manifest would make a second crash fatal.
      expect(manifestOf(files), step).not.toBe(current);
    }
  }

  #onYield(): void {
    if (!this.takesWrites) return;
    this.takesWrites = false;
    this.write(`key ${this.acknowledged.length}`);
    if (this.flushesInCompaction) this.rows.database.rotate();
    this.flushesInCompaction = false;
    this.takesWrites = true;
  }
}

describe.each<[string, (due: DueRewrite) => unknown]>([
  [
    "a flush",
    (due) => {
      due.write("b");
      due.rows.writeTablesAndCompact();
    },
  ],
  ["a compaction", (due) => due.compact()],
  [
    "a flush in the middle of a compaction",
    (due) => {
      due.flushesInCompaction = true;
      due.compact();
    },
  ],
  ["reclamation", (due) => due.rows.database.reclaim(2 ** 40)],
])("a rewrite of the manifest by %s", (_name, cause) => {
  test("survives a crash at each step", () => {
    const due = new DueRewrite();
    const steps: string[] = [];
    due.files.beforeStep = (step) => {
      if (/\.(log|ldb)$/.test(step)) return;
      steps.push(kindOf(step));
      due.expectRecovery(step);
    };
    due.takesWrites = true;
    cause(due);
    due.expectRecovery("the end");
    expect(steps.slice(0, SWITCH.length + 1)).toEqual([...SWITCH, "remove MANIFEST"]);
  });

  test.each(SWITCH)("reports a full disk at the step %s, and then writes nothing", (failing) => {
    const due = new DueRewrite();
    const later: string[] = [];
    due.files.beforeStep = (step) => {
      if (kindOf(step) !== failing) return;
      due.takesWrites = false;
      due.files.beforeStep = (next) => void later.push(kindOf(next));
      throw Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
    };
    due.takesWrites = true;
    expect(() => cause(due)).toThrow("SHERD_DISK_FULL");
    expect(() => due.write("late")).toThrow("SHERD_DISK_FULL");
    expect(later.filter((step) => step !== "remove dbtmp")).toEqual([]);
    due.expectRecovery(failing);
  });
});
