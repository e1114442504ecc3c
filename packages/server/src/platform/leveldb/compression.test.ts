import { expect, test } from "vitest";
import { EAGER } from "./compaction-policy.ts";
import { encodeKeys } from "./engine.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";
import { noiseOf, textOf } from "./testing/values.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

const keyOf = (n: number): string => `rows${`${n}`.padStart(6, "0")}`;
const batchOf = <T>(count: number, make: (key: string, n: number) => T): Record<string, T> =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [keyOf(n), make(keyOf(n), n)]));

function filled(batch: Record<string, Uint8Array>, compresses = true): { files: MemoryFiles; rows: Rows } {
  const files = new MemoryFiles();
  const rows = new Rows(files, { tableBytes: MIB });
  rows.database.setCompression(compresses);
  rows.write(batch);
  rows.writeTablesAndCompact();
  return { files, rows };
}

function expectRows(rows: Rows, batch: Record<string, Uint8Array>): void {
  const isIntact = ([key, value]: [string, Uint8Array]): boolean =>
    Buffer.compare(rows.get(key).values[0] ?? Buffer.alloc(0), value) === 0;
  expect(Object.entries(batch).findIndex((row) => !isIntact(row))).toBe(-1);
}

test("text takes less than half, also after a long run of incompressible values, which take no more", () => {
  const noise = batchOf(500, (key) => noiseOf(key, KIB));
  const noiseBytes = filled(noise, false).files.tableBytes;
  expect(filled(noise).files.tableBytes).toBe(noiseBytes);
  const mixed = { ...batchOf(1_500, (key) => textOf(key, KIB)), ...noise };
  const { files } = filled(mixed);
  expect(files.tableBytes - noiseBytes).toBeLessThan(500 * KIB);
  expectRows(new Rows(files), mixed);
});

test("recovery compresses nothing", () => {
  const { files, rows } = filled({});
  rows.write({ key: new Uint8Array(MIB) });
  new Rows(files).work();
  expect(files.tableBytes).toBeGreaterThan(MIB);
});

test("all keys are found in a table with several filters, and a block above 2 MiB stays uncompressed", () => {
  const batch = batchOf(40, (key, n) => Buffer.alloc(n === 7 ? 3 * MIB : MIB / 2, key));
  const { files, rows } = filled(batch);
  expect(files.tableBytes / MIB).toBeCloseTo(3, 0);
  expectRows(rows, batch);
});

test("the sizes of tables and key ranges count uncompressed bytes, also after restarts", () => {
  const batch = batchOf(4_000, () => new Uint8Array(KIB));
  const { files, rows } = filled(batch);
  rows.database.setCompactionPolicy({ ...EAGER, lsmLevel1Bytes: MIB });
  rows.write(batch);
  rows.writeTablesAndCompact();
  expect(files.tables.length).toBeGreaterThanOrEqual(4);
  expect(files.tableBytes).toBeLessThan(MIB / 4);
  for (const { database } of [rows, new Rows(files), new Rows(files)]) {
    const bounds = encodeKeys([500, 3_500].map((n) => Buffer.from(keyOf(n))));
    const [bytes] = new Float64Array(database.rangeSizes(1, bounds).buffer);
    expect((bytes as number) / (3_000 * KIB)).toBeCloseTo(1, 1);
  }
});

test.each([200, 256 * KIB])("compressed values of %d bytes are reclaimed, even with compression off", (bytes) => {
  const count = Math.floor((2 * MIB) / bytes);
  const batch = batchOf(count, (key) => textOf(key, bytes));
  const { files, rows } = filled(batch);
  const { tableBytes } = files;
  expect(rows.reclaim()).toEqual(["sampled"]);
  rows.database.setCompression(false);
  rows.write(Object.fromEntries(Object.keys(batch).flatMap((key, n) => (n % 2 === 0 ? [[key, null]] : []))));
  rows.reclaim();
  expect(files.tableBytes / tableBytes).toBeCloseTo(0.5, 1);
});

test("sampling does not read large compressed values", () => {
  const value = textOf("large", MIB);
  const { files, rows } = filled(batchOf(8, () => value));
  const { readBytes } = files;
  expect(rows.reclaim()).toEqual(["sampled"]);
  expect(files.readBytes - readBytes).toBeLessThanOrEqual(64 * 8 * KIB);
});

/** LevelDB's masked CRC-32C. */
function checksumOf(bytes: Uint8Array): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  }
  return (((~crc >>> 15) | (~crc << 17)) + 0xa282_ead8) >>> 0;
}

const NEARLY_4_GIB = [0xf0, 0xff, 0xff, 0xff, 0x0f];
const FOOTER_BYTES = 48;

test.each<[string, (block: Buffer) => unknown]>([
  ["a huge size", (block) => block.set(NEARLY_4_GIB)],
  ["a size that is too large", (block) => block.writeUInt8(block.readUInt8(1) + 1, 1)],
  ["a size that is too small", (block) => block.writeUInt8(block.readUInt8(1) - 1, 1)],
  ["a match before its start", (block) => block.set([0x0f, 0xff, 0xff], 2)],
  ["endless literals", (block) => block.fill(0xff, 2)],
])("a block with %s is corrupt even if its checksum is right, and no other is affected", (_, damage) => {
  const others = { "zzzz-other": textOf("other", 3 * KIB) };
  const { files } = filled({ "rows-key": textOf("key", 3 * KIB), ...others });
  const table = Buffer.from((files.contents.get(files.tables[0] as string) as Uint8Array).buffer);
  const typeAt = table.findIndex(
    (type, at) => type === 4 && table.readUInt32LE(at + 1) === checksumOf(table.subarray(0, at + 1)),
  );
  expect(typeAt).toBeGreaterThan(0);
  damage(table.subarray(0, typeAt));
  table.writeUInt32LE(checksumOf(table.subarray(0, typeAt + 1)), typeAt + 1);
  const rows = new Rows(files);
  expect(rows.get("rows-key")).toEqual({ values: [null], corruption: `${files.tables[0]}, byte 0` });
  expect(rows.reclaim()).toEqual(["sampled"]);
  expectRows(rows, others);
  expect(rows.database.memoryBytes).toBeLessThan(8 * MIB);

  rows.database.setCompactionPolicy({ ...EAGER, lsmLevel1Bytes: KIB });
  rows.write({ "rows-new": noiseOf("new", 2 * KIB) });
  rows.writeTablesAndCompact();
  const ranges = rows.database.pendingCorruptions().map(({ from, to }) => Buffer.concat([from, to]).toString());
  expect(ranges).toEqual(["rowsrowt"]);
});

test("a huge size in a table's footer, which has no checksum, is corruption", () => {
  const { files } = filled({ key: textOf("key", KIB) });
  const table = files.contents.get(files.tables[0] as string) as Uint8Array;
  table.set([0, 0, 0, ...NEARLY_4_GIB], table.length - FOOTER_BYTES);
  expect(new Rows(files).get("key").values).toEqual([null]);
});
