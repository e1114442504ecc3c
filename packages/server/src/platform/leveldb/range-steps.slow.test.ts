import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../core/base/index.ts";
import { scaled } from "../../core/base/testing/scale.ts";
import { SteppedRangeRead } from "../../core/storage/store/index.ts";
import { decodeRange } from "./engine.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

const keyOf = (number: number): string => `key:${String(number).padStart(6, "0")}`;
const span = (from: number, count: number, value: string | null): Record<string, string | null> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [keyOf(from + at), value]));

function read({ database }: Rows, { from = "a", to = "z", snapshot = 0, rowsMax = 1_000, values = true } = {}) {
  const found = { rows: [] as string[], complete: false, steps: 0 };
  new SteppedRangeRead(
    (step, done) => {
      found.steps += 1;
      done(decodeRange(database.range(step.from, step.to, step, snapshot)));
    },
    { from: latin1Bytes(from), to: latin1Bytes(to), rowsMax, bytesMax: 1 << 20, values },
    ({ rows, complete }) => {
      found.rows = rows.map(([key, value]) => `${latin1(key)}=${latin1(value)}`);
      found.complete = complete;
    },
  ).start();
  return found;
}

function afterMassDeletion(files = new MemoryFiles()): Rows {
  const rows = new Rows(files, { rangeStepBytes: 1 << 18 });
  rows.write({ ...span(0, 10_000, "old"), last: "1" });
  rows.writeTablesAndCompact();
  rows.write(span(0, 10_000, null));
  rows.writeTablesAndCompact();
  return rows;
}

test("a read ends at its upper bound among tombstones", () => {
  const files = new MemoryFiles();
  const rows = afterMassDeletion(files);
  files.readBytes = 0;
  expect(read(rows, { to: keyOf(10) })).toEqual({ rows: [], complete: true, steps: 1 });
  expect(files.readBytes).toBeLessThan(files.tableBytes / 10);
});

test("tombstones are read in steps, and only once, even if rows are put among them", () => {
  const rows = afterMassDeletion();
  expect(read(rows).steps).toBeGreaterThan(15);
  expect(read(rows)).toEqual({ rows: ["last=1"], complete: true, steps: 1 });
  rows.write(span(5_000, 2, "new"));
  expect(read(rows)).toEqual({ rows: ["key:005000=new", "key:005001=new", "last=1"], complete: true, steps: 1 });
});

test("reading the head of a queue costs the same however many rows have left it", () => {
  const rows = new Rows(new MemoryFiles(), { rangeStepBytes: 1 << 16 });
  for (let head = 10; head < 3_000; head += 10) {
    rows.write({ ...span(head - 10, 10, null), ...span(head, 10, "") });
    expect(read(rows, { rowsMax: 1 })).toEqual({ rows: [`${keyOf(head)}=`], complete: false, steps: 1 });
  }
});

test("a read of keys yields among large values", () => {
  const rows = new Rows(new MemoryFiles(), { rangeStepBytes: 1_000 });
  rows.write(span(0, 10, "x".repeat(500)));
  expect(read(rows, { values: false })).toMatchObject({ rows: { length: 10 }, steps: 6 });
});

test("a range with a corrupt block is not cached as empty", () => {
  const files = new MemoryFiles();
  const { database } = afterMassDeletion(files);
  (files.contents.get(files.tables[0] as string) as Uint8Array).fill(7, 5_000, 5_010);
  const limits = { rowsMax: 10, bytesMax: 1_000, values: true };
  const step = () => decodeRange(database.range(latin1Bytes("a"), latin1Bytes(keyOf(450)), limits, 0));
  expect([step().corruption, step().corruption]).toEqual([expect.any(String), expect.any(String)]);
});

const OPERATION = fc.record({
  kind: fc.constantFrom("put", "put", "delete", "delete", "read", "read", "read", "snapshot", "compact"),
  from: fc.nat(30).map((number) => 5 * number),
  count: fc.constantFrom(1, 5, 40, 300),
  choice: fc.nat(100),
});

test("steps and cached ranges change no result, for any snapshot and in the middle of writes", () => {
  const operations = fc.array(OPERATION, { minLength: 30, maxLength: 80, size: "max" });
  const property = fc.property(fc.constantFrom(1_000, 8_000, 100_000), operations, (rangeStepBytes, all) => {
    const model: Record<string, string | null> = {};
    const views = [{ snapshot: 0, model }];
    const check = (choice: number, from: string, to: string, rowsMax: number): void => {
      const { snapshot, model: seen } = views[choice % views.length] as (typeof views)[number];
      const keys = Object.keys(seen).filter((key) => seen[key] !== null && key >= from && key < to);
      const expected = keys.sort().map((key) => `${key}=${seen[key]}`);
      const found = read(rows, { from, to, snapshot, rowsMax });
      expect([found.rows.join(), found.complete]).toEqual([expected.slice(0, rowsMax).join(), keys.length <= rowsMax]);
    };
    let isWriting = false;
    const rows: Rows = new Rows(new MemoryFiles(), { rangeStepBytes }, () => {
      if (isWriting) check(0, "a", "z", 1_000);
    });
    for (const [at, { kind, from, count, choice }] of all.entries()) {
      if (kind === "read") check(choice, keyOf(from), keyOf(from + count), choice % 3 === 0 ? 5 : 1_000);
      else if (kind === "snapshot") views.push({ snapshot: rows.database.snapshot(), model: { ...model } });
      else if (kind === "compact") rows.writeTablesAndCompact();
      else {
        const changes = span(from, count, kind === "put" ? String(at) : null);
        isWriting = true;
        rows.write(changes);
        isWriting = false;
        Object.assign(model, changes);
      }
    }
    for (const choice of views.keys()) check(choice, "a", "z", 1_000);
  });
  fc.assert(property, { numRuns: scaled(30) });
});
