import { beforeEach, describe, expect, test } from "vitest";
import type { SherdError } from "../../core/base/index.ts";
import { LAZY } from "./compaction-policy.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { PATH, Rows } from "./testing/rows.ts";

const SMALL = { memtableBytes: 64 << 10 };
/** As in the store, the first four bytes of a key are its key prefix. */
const PREFIXES = ["aaaa", "bbbb", "cccc"];
const NUMBERS = Array.from({ length: 300 }, (_, n) => `${n}`.padStart(4, "0"));
const LENGTH = 100;

let files = new MemoryFiles();
beforeEach(() => {
  files = new MemoryFiles();
});

const valueOf = (version: string): string => version.padEnd(LENGTH, ".");

function writeAll(rows: Rows, version: string): void {
  for (const prefix of PREFIXES) {
    rows.write(Object.fromEntries(NUMBERS.map((number) => [`${prefix}${number}`, valueOf(version)])));
  }
}

/** Counts, for each key prefix, the rows that have this version and the rows that are unreadable. */
function survey(rows: Rows, version: string): Record<string, string> {
  const counts: Record<string, string> = {};
  for (const prefix of PREFIXES) {
    const { values } = rows.get(...NUMBERS.map((number) => `${prefix}${number}`));
    const whole = values.filter((value) => value && Buffer.from(value).toString() === valueOf(version)).length;
    const unreadable = values.filter((value) => value === null).length;
    counts[prefix] = `${whole} whole, ${unreadable} unreadable`;
  }
  return counts;
}

const names = (end: string): string[] => [...files.contents.keys()].filter((name) => name.endsWith(end)).sort();

/** Writes each row twice, so that losing a newer table would expose the old rows. Returns the newer tables. */
function twoVersions(): string[] {
  const rows = new Rows(files, SMALL);
  writeAll(rows, "old");
  rows.writeTablesAndCompact();
  const before = new Set(names(".ldb"));
  writeAll(rows, "new");
  rows.writeTablesAndCompact();
  rows.database.close();
  return names(".ldb").filter((name) => !before.has(name));
}

const harms: Record<string, (table: string) => void> = {
  "a flipped bit": (table) => {
    const content = files.contents.get(table) as Uint8Array;
    content[20_000] = (content[20_000] as number) ^ 4;
  },
  "4 KiB of zeroes": (table) => {
    (files.contents.get(table) as Uint8Array).fill(0, 16_384, 20_480);
  },
  "half of it": (table) => {
    const content = files.contents.get(table) as Uint8Array;
    files.contents.set(table, content.slice(0, content.length >> 1));
  },
  "all of it": (table) => {
    files.contents.delete(table);
  },
};

describe.each(Object.entries(harms))("a table that has lost %s", (_, harm) => {
  test("its rows are unreadable instead of stale, and the location is reported", () => {
    const table = twoVersions()[0] as string;
    harm(table);
    const rows = new Rows(files, SMALL);
    const { corruption } = rows.get(...NUMBERS.map((number) => `aaaa${number}`));
    expect(corruption).toContain(table);
    const counts = Object.values(survey(rows, "new")).map((text) => text.match(/\d+/g)?.map(Number) as number[]);
    for (const [whole, unreadable] of counts) expect((whole as number) + (unreadable as number)).toBe(NUMBERS.length);
    expect(counts.some(([, unreadable]) => (unreadable as number) > 0)).toBe(true);
  });

  test("compactions pause and report the keys, writes continue, and the rest is compacted afterwards", () => {
    const table = twoVersions()[0] as string;
    harm(table);
    const rows = new Rows(files, SMALL);
    const more = (): void => {
      for (let n = 0; n < 12; n += 1) writeAll(rows, "newer");
      rows.writeTablesAndCompact();
    };
    more();
    const corruptions = rows.database.pendingCorruptions();
    expect(corruptions.length).toBeGreaterThan(0);
    for (const { from, to, where } of corruptions) {
      expect(where).toContain(table);
      // The reported ranges are within the keys that were written.
      expect(Buffer.from(from).toString() >= "aaaa").toBe(true);
      expect(Buffer.from(to).toString() < "cccc9999").toBe(true);
    }
    more();
    rows.database.resumeCompactions();
    more();
    expect(rows.database.pendingCorruptions()).toEqual([]);
    expect(files.contents.has(table)).toBe(false);
    expect(survey(rows, "newer")).toEqual(
      Object.fromEntries(PREFIXES.map((prefix) => [prefix, "300 whole, 0 unreadable"])),
    );
  });
});

test("if compactions stay paused, writes stop before reads need too much memory, and the error names the corruption", () => {
  const table = twoVersions()[0] as string;
  harms["a flipped bit"]?.(table);
  const rows = new Rows(files, SMALL);
  const writeUntilRefused = (): SherdError => {
    for (let n = 0; n < 1_000; n += 1) {
      try {
        writeAll(rows, "newer");
        rows.work();
      } catch (error) {
        return error as SherdError;
      }
    }
    return expect.unreachable("tables are piled up without end");
  };
  expect(writeUntilRefused()).toMatchObject({
    code: "SHERD_STORE_DAMAGED",
    detail: expect.stringContaining(table) as string,
  });
  expect(survey(rows, "newer")["cccc"]).toBe("300 whole, 0 unreadable");
});

test("a corrupt block affects only one key prefix", () => {
  const table = twoVersions()[0] as string;
  const content = files.contents.get(table) as Uint8Array;
  const harmed = new Set<string>();
  for (let at = 0; at < 36_000; at += 1_500) {
    content[at] = (content[at] as number) ^ 1;
    const counts = survey(new Rows(files, SMALL), "new");
    const prefixes = PREFIXES.filter((prefix) => counts[prefix] !== "300 whole, 0 unreadable");
    expect(prefixes).toHaveLength(1);
    harmed.add(prefixes[0] as string);
    content[at] = (content[at] as number) ^ 1;
  }
  expect(harmed.size).toBeGreaterThan(0);
});

describe("the log", () => {
  const batches = 50;
  /** The values are large because, after a corruption, LevelDB skips to the next 32 KiB block of its log. */
  const value = (n: number): string => `${n}`.padEnd(2_000, ".");

  /** Write batch n sets the rows `row n` and `last`. Returns the name of the log. */
  function writeBatches(): string {
    const rows = new Rows(files);
    for (let n = 0; n < batches; n += 1) rows.write({ [`row ${n}`]: value(n), last: value(n) });
    return names(".log").at(-1) as string;
  }

  /** Reopens the database, checks that the recovered write batches have no gap, and returns their number. */
  function recover(): { readonly count: number; readonly lost: string } {
    const rows = new Rows(files);
    const { values } = rows.get(...Array.from({ length: batches }, (_, n) => `row ${n}`));
    const count = values.findIndex((row) => row === undefined);
    const whole = count === -1 ? batches : count;
    expect(values.slice(whole).every((row) => row === undefined)).toBe(true);
    const [last] = rows.get("last").values;
    expect(last && Buffer.from(last).toString()).toBe(whole === 0 ? undefined : value(whole - 1));
    return { count: whole, lost: rows.lost };
  }

  test("records before a corruption are recovered, later ones are not, and its position is reported", () => {
    const log = writeBatches();
    const content = files.contents.get(log) as Uint8Array;
    content[content.length >> 1] = 0xff;
    const { count, lost } = recover();
    expect(count).toBeGreaterThan(batches / 2 - 3);
    expect(count).toBeLessThan(batches / 2 + 3);
    expect(lost).toContain(log);
  });

  test("a tail that a power failure truncated is not corruption", () => {
    const log = writeBatches();
    const content = files.contents.get(log) as Uint8Array;
    files.contents.set(log, content.slice(0, content.length - 10));
    expect(recover()).toEqual({ count: batches - 1, lost: "" });
  });

  test("zeroed pages in the middle are corruption", () => {
    const log = writeBatches();
    (files.contents.get(log) as Uint8Array).fill(0, 65_536, 69_632);
    const { count, lost } = recover();
    expect(count).toBeLessThan(batches / 2);
    expect(lost).toContain(log);
  });
});

describe("an error on opening names the file", () => {
  const refusal = (): SherdError => {
    try {
      new Rows(files, SMALL);
    } catch (error) {
      return error as SherdError;
    }
    return expect.unreachable("it opened");
  };

  test("a manifest with a flipped bit", () => {
    twoVersions();
    const manifest = [...files.contents.keys()].find((name) => name.startsWith(`${PATH}/MANIFEST`)) as string;
    const content = files.contents.get(manifest) as Uint8Array;
    content[content.length >> 1] = (content[content.length >> 1] as number) ^ 1;
    expect(refusal()).toMatchObject({
      code: "SHERD_STORE_DAMAGED",
      detail: expect.stringContaining(manifest) as string,
    });
  });

  test("CURRENT is gone, and nothing is overwritten", () => {
    twoVersions();
    files.contents.delete(`${PATH}/CURRENT`);
    const before = [...files.contents.keys()];
    expect(refusal()).toMatchObject({
      code: "SHERD_STORE_DAMAGED",
      detail: expect.stringContaining("CURRENT") as string,
    });
    expect([...files.contents.keys()]).toEqual(before);
  });
});

test("if a compaction of the maximum backlog meets corruption, the flushes that discard the rows still fit", () => {
  const addTables = (rows: Rows, count: number): void => {
    for (let n = 0; n < count; n += 1) {
      rows.write({ aaaa1: valueOf(`${n}`), bbbb1: valueOf(`${n}`) });
      rows.writeTablesAndCompact();
    }
  };
  const before = new Rows(files);
  before.database.setCompactionPolicy({ ...LAZY, tables: 1_000, tablesMax: 1_000 });
  // LevelDB puts the first two tables directly into deeper LSM levels.
  addTables(before, 2 + LAZY.tablesMax);
  before.database.close();
  (files.contents.get(names(".ldb").at(-1) as string) as Uint8Array).fill(0, 30, 40);
  const rows = new Rows(files);
  rows.database.setCompactionPolicy(LAZY);
  rows.work();
  expect(rows.database.pendingCorruptions()).toHaveLength(1);
  addTables(rows, 6);
  expect(rows.get("bbbb1").values).toEqual([new TextEncoder().encode(valueOf("5"))]);
});
