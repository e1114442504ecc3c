import fc from "fast-check";
import { expect, test } from "vitest";
import { LAZY } from "./compaction-policy.ts";
import { DATABASE_DEFAULTS } from "./open.ts";
import { Service } from "./service.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** 8 MiB of rows then lie in all of the first three levels. */
const OPTIONS = { tableBytes: MIB, cacheBytes: 8 * KIB, memtableBytes: MIB };
const POLICY = { ...LAZY, lsmLevel1Bytes: 3 * MIB };
const DATA_BYTES = 8 * MIB;

const keysOf = (count: number): string[] => Array.from({ length: count }, (_, n) => `rows${(n * 7919) % count}`);
const all = <T>(keys: readonly string[], value: T): Record<string, T> =>
  Object.fromEntries(keys.map((key) => [key, value]));
const lengths = (rows: Rows, keys: readonly string[]): (number | null | undefined)[] =>
  rows.get(...keys).values.map((value) => value && value.length);

function open(files: MemoryFiles): Rows {
  const rows = new Rows(files, OPTIONS);
  rows.database.setCompactionPolicy(POLICY);
  return rows;
}

function filled(valueBytes: number): { files: MemoryFiles; rows: Rows; keys: string[] } {
  const files = new MemoryFiles();
  const rows = open(files);
  const keys = keysOf(DATA_BYTES / valueBytes);
  const step = keys.length / 16;
  for (let at = 0; at < keys.length; at += step) {
    rows.write(all(keys.slice(at, at + step), new Uint8Array(valueBytes)));
    rows.writeTablesAndCompact();
  }
  expect(files.tableBytes).toBeGreaterThan(DATA_BYTES);
  return { files, rows, keys };
}

test.each([256, 256 * KIB])("deleted values of %d bytes leave nothing behind, not even tombstones", (valueBytes) => {
  const { files, rows, keys } = filled(valueBytes);
  rows.write(all(keys, null));
  rows.reclaim();
  expect(files.tables).toEqual([]);
  expect(new Set(lengths(open(files), keys))).toEqual(new Set([undefined]));
});

test("values that were overwritten with small ones give their space back, also after a restart", () => {
  const { files, rows, keys } = filled(4 * KIB);
  rows.write(all(keys, "small"));
  rows.database.close();
  const again = open(files);
  again.reclaim();
  expect(files.tableBytes).toBeLessThan(DATA_BYTES / 50);
  expect(new Set(lengths(again, keys))).toEqual(new Set([5]));
});

test("versions of one key within one table are garbage too", () => {
  const files = new MemoryFiles();
  const rows = open(files);
  for (let n = 1; n <= 20; n += 1) rows.write({ key: new Uint8Array(20 * KIB + n) });
  rows.writeTablesAndCompact();
  rows.reclaim();
  expect(files.tableBytes).toBeLessThan(21 * KIB);
  expect(lengths(rows, ["key"])).toEqual([20 * KIB + 20]);
});

test.each([0.02, 0.3, 0.9])("deleting a share of %d writes in proportion to what it frees", (share) => {
  const { files, rows, keys } = filled(KIB);
  rows.write(
    all(
      keys.filter((_, at) => at % 100 < 100 * share),
      null,
    ),
  );
  rows.writeTablesAndCompact();
  const [bytes, written] = [files.tableBytes, files.writtenBytes];
  rows.reclaim();
  expect(files.writtenBytes - written).toBeLessThanOrEqual(4 * (bytes - files.tableBytes));
  const live = lengths(rows, keys).filter((length) => length !== undefined).length;
  expect(files.tableBytes).toBeLessThan(1.5 * live * KIB);
});

test.each([
  [14, 400],
  [3, 100],
])("scattered deletes of %d percent are reclaimed once only %d MiB are free", (percent, freeMib) => {
  const { files, rows, keys } = filled(4 * KIB);
  const deleted = keys.toSorted().filter((_, at) => at % Math.round(100 / percent) === 0);
  rows.write(all(deleted, null));
  const service = new Service(rows.database, { ...DATABASE_DEFAULTS, path: "" }, () => undefined);
  const before = { bytes: files.tableBytes, lengths: lengths(rows, keys) };
  const freedShareWith = (freeBytes: number): number => {
    service.setFreeBytes(freeBytes);
    while (service.hasWork || service.canReclaim) {
      if (service.hasWork) service.work();
      else service.reclaim(freeBytes / 2);
    }
    return (before.bytes - files.tableBytes) / (deleted.length * 4 * KIB);
  };
  expect(freedShareWith(1024 * MIB)).toBeLessThan(0.3);
  expect(freedShareWith(freeMib * MIB)).toBeGreaterThan(0.9);
  expect(lengths(rows, keys)).toEqual(before.lengths);
});

test("deleting one key rewrites nothing, and tables are not sampled again until they could have enough garbage", () => {
  const { files, rows, keys } = filled(KIB);
  const { tables } = files;
  expect(rows.reclaim()).toEqual(tables.map(() => "sampled"));
  rows.write({ [keys[0] as string]: null });
  expect(rows.reclaim()).toEqual([]);
  expect(files.tables).toEqual(tables);
});

test("sampling does not read large values", () => {
  const files = new MemoryFiles();
  const rows = open(files);
  rows.write(all(keysOf(8), new Uint8Array(MIB)));
  rows.writeTablesAndCompact();
  const { readBytes } = files;
  expect(rows.reclaim()).toEqual(["sampled"]);
  expect(files.readBytes - readBytes).toBeLessThan(MIB);
});

test("rows stay as long as only the engine's log says that they are deleted", () => {
  const { files, rows, keys } = filled(4 * KIB);
  rows.write(all(keys, null));
  const { tables } = files;
  for (let step = 0; step < 3; step += 1) expect(rows.database.reclaim(2 ** 40)).toBe("needsMemtableWrite");
  expect(files.tables).toEqual(tables);
});

test("an open snapshot keeps its rows until it is released", () => {
  const { files, rows, keys } = filled(4 * KIB);
  const snapshot = rows.database.snapshot();
  rows.write(all(keys, null));
  rows.writeTablesAndCompact();
  rows.reclaim();
  expect(files.tableBytes).toBeGreaterThan(DATA_BYTES);
  rows.database.release(snapshot);
  rows.reclaim();
  expect(files.tables).toEqual([]);
});

test("on a nearly full disk, tables whose live rows do not fit stay, and those without live rows go", () => {
  const files = new MemoryFiles();
  const rows = open(files);
  const [halved, gone] = [keysOf(200), keysOf(200).map((key) => `z${key}`)];
  for (const keys of [halved, gone]) {
    rows.write(all(keys, new Uint8Array(4 * KIB)));
    rows.writeTablesAndCompact();
  }
  rows.write(all([...halved.slice(100), ...gone], null));
  rows.writeTablesAndCompact();
  const [halvedTable, goneTable] = files.tables;
  const { writtenBytes } = files;
  rows.reclaim(100 * KIB);
  expect(files.writtenBytes - writtenBytes).toBeLessThan(100 * KIB);
  expect(files.tables).toContain(halvedTable);
  expect(files.tables).not.toContain(goneTable);
  rows.write({ any: "write" });
  rows.reclaim(500 * KIB);
  expect(files.tables).not.toContain(halvedTable);
});

test.each([
  ["the old rows", 0],
  ["the rows that replaced them", 1],
])("a corrupt block among %s is left for reads to report, and stops no other work", (_, corrupt) => {
  const files = new MemoryFiles();
  const rows = open(files);
  const [keys, others] = [keysOf(200), keysOf(200).map((key) => `z${key}`)];
  for (const batch of [
    all(keys, "o".repeat(KIB)),
    all(keys.slice(100), "n".repeat(KIB)),
    all(others, "x".repeat(KIB)),
  ]) {
    rows.write(batch);
    rows.writeTablesAndCompact();
  }
  const { tables } = files;
  files.contents.get(tables[corrupt] as string)?.fill(0xff, 50 * KIB, 50 * KIB + 8);
  const before = rows.get(...keys);
  rows.write(all(others, null));
  rows.reclaim();
  expect(files.tables).toEqual(tables.slice(0, 2));
  expect(before.values).toContain(null);
  expect(rows.get(...keys).values).toEqual(before.values);
  expect(rows.database.pendingCorruptions()).toEqual([]);
});

const KEYS = keysOf(12);
const batches = fc.dictionary(fc.constantFrom(...KEYS), fc.option(fc.integer({ min: 1, max: 6_000 }), { freq: 3 }));
const actions = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("table"), batch: batches }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("reclaim"), batch: batches, meetAt: fc.nat(150) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restart", "snapshot") }) },
);

test("reads see the newest rows, whatever is flushed in the middle of a rewrite", { timeout: 60_000 }, () => {
  let rewrites = 0;
  const property = fc.property(fc.array(actions, { minLength: 20, maxLength: 40 }), (steps) => {
    const files = new MemoryFiles();
    const model = new Map<string, number | null>();
    let onYield = (): void => undefined;
    const start = (): Rows => {
      const started = new Rows(files, OPTIONS, () => onYield());
      started.database.setCompactionPolicy({ tables: 6, tablesMax: 12, lsmLevel1Bytes: 128 * KIB });
      return started;
    };
    let rows = start();
    let snapshot: number | undefined;
    const check = (): void => expect(lengths(rows, KEYS)).toEqual(KEYS.map((key) => model.get(key) ?? undefined));
    const flush = (batch: Record<string, number | null>): void => {
      const entries = Object.entries(batch);
      for (const [key, length] of entries) model.set(key, length);
      rows.write(
        Object.fromEntries(entries.map(([key, length]) => [key, length === null ? null : "x".repeat(length)])),
      );
      rows.database.rotate();
    };
    for (const step of steps) {
      if (step.kind === "table") flush(step.batch);
      else if (step.kind === "snapshot") snapshot ??= rows.database.snapshot();
      else {
        if (snapshot !== undefined) rows.database.release(snapshot);
        snapshot = undefined;
      }
      if (step.kind === "restart") {
        rows.database.close();
        rows = start();
      } else if (step.kind === "reclaim") {
        // Sampling a table lets others in some 64 times, so later ones come during the rewrite.
        let left = step.meetAt;
        onYield = () => {
          left -= 1;
          if (left === 0 && !rows.database.mustWait(true)) flush(step.batch);
        };
        rewrites += rows.reclaim().filter((done) => done === "rewritten").length;
        onYield = () => undefined;
      }
      rows.work();
      check();
    }
  });
  fc.assert(property, { numRuns: 40 });
  expect(rewrites).toBeGreaterThan(200);
});
