import { Readable } from "node:stream";
import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../core/base/index.ts";
import { scaled } from "../../core/base/testing/scale.ts";
import { Rows } from "../../core/execution/commands/testing/rows.ts";
import { RdbFileWriter, type ValueSource } from "../../core/rdb/index.ts";
import { bytesFrom, listpack, rdbString } from "../../core/rdb/testing/payloads.ts";
import { readInput } from "../data/export-file/read-file.ts";
import { writeLines } from "../data/export-file/write-lines.ts";
import { NO_EXTRAS } from "../data/extras/extras.ts";
import type { Input } from "../data/files/input.ts";
import { ChunkedValue, type DataRecord, digestOf, sourceOf, transferTypeOf } from "../data/index.ts";
import { recordOf, smallValueOf } from "../data/values/small-values.ts";
import { ByteStream } from "./byte-stream.ts";
import { readRdb } from "./read-rdb.ts";

const KEY = latin1Bytes("k");
const LATER_MS = 4e12;

/** Long parts let a collection outgrow its packed form at any position. */
const text = fc.oneof(
  { weight: 4, arbitrary: fc.stringMatching(/^[a-z]{0,6}$/) },
  fc.constantFrom("0", "-0", "007", "-", "2147483648", "-2147483648", 'a"b', "\u00ff\u0000"),
  fc.integer().map(String),
  fc.nat(2_100).map((length) => "ab ".repeat(length).slice(0, length)),
);
const texts = fc.uniqueArray(text, { minLength: 1, maxLength: 20, size: "max" });
const score = fc.oneof(fc.integer(), fc.double({ noNaN: true })).map((number) => number + 0);
const paired = <T>(second: fc.Arbitrary<T>) =>
  texts.chain((names) => fc.tuple(...names.map((name) => fc.tuple(fc.constant(latin1Bytes(name)), second))));

function hashOf(entries: readonly [Uint8Array, readonly [string, number]][]): ValueSource {
  const fields = entries.map(([name, [value, expiresAtMs]]) => ({ name, value: latin1Bytes(value), expiresAtMs }));
  const earliestExpiryMs = fields.some(({ expiresAtMs }) => expiresAtMs > 0) ? LATER_MS : 0;
  return { type: "hash", count: fields.length, earliestExpiryMs, fields };
}

function streamOf(names: readonly string[]): ValueSource {
  const entries = names.map((name, at) => ({ id: BigInt(at + 1), fields: [KEY, latin1Bytes(name)] }));
  const lastId = BigInt(names.length);
  const pending = [{ id: lastId, consumer: 0, deliveredMs: 5, deliveries: 2 }];
  const consumers = [{ name: KEY, seenMs: 7, activeMs: 7 }];
  const groups = [{ name: KEY, lastId, entriesRead: names.length, consumers, pending }];
  const state = { lastId, maxDeletedId: 0n, entriesAdded: names.length, groups };
  return { type: "stream", entries: () => entries, state };
}

const source: fc.Arbitrary<ValueSource> = fc.oneof(
  text.map((one): ValueSource => ({ type: "string", length: one.length, pieces: [latin1Bytes(one)] })),
  fc.constant<ValueSource>({ type: "string", length: 40_001, pieces: [new Uint8Array(40_000), KEY] }),
  fc
    .tuple(fc.constantFrom("list" as const, "set" as const), texts)
    .map(([type, all]): ValueSource => ({ type, count: all.length, members: all.map(latin1Bytes) })),
  paired(score).map(
    (all): ValueSource => ({
      type: "zset",
      count: all.length,
      members: all.map(([member, number]) => ({ member, score: number })),
    }),
  ),
  paired(fc.tuple(text, fc.constant(0))).map(hashOf),
  paired(fc.tuple(text, fc.constantFrom(0, 0, 0, LATER_MS))).map(hashOf),
  texts.map(streamOf),
);
const keys = fc.array(fc.tuple(source, fc.constantFrom(undefined, LATER_MS)), { minLength: 1, maxLength: 4 });

function fileOf(values: readonly (readonly [ValueSource, number | undefined])[]): Buffer {
  const file = new RdbFileWriter("valkey");
  for (const [value, expiresAtMs] of values) for (const _ of file.key({ database: 0, key: KEY, expiresAtMs }, value));
  return Buffer.concat(file.finish());
}

async function recordsIn(file: Uint8Array, chunkBytes: number): Promise<DataRecord[]> {
  const [chunks, records]: [Uint8Array[], DataRecord[]] = [[], []];
  for (let at = 0; at < file.length; at += chunkBytes) chunks.push(file.subarray(at, at + chunkBytes));
  await readRdb(new ByteStream(Readable.from(chunks)), "file", { take: async (more) => void records.push(...more) });
  return records;
}

async function throughLines(records: readonly DataRecord[]): Promise<DataRecord[]> {
  const [lines, read]: [Buffer[], DataRecord[]] = [[], []];
  await writeLines(
    async (bytes) => void lines.push(Buffer.from(bytes)),
    (sink) => sink.take(records),
    NO_EXTRAS,
  );
  const open = (): AsyncIterable<Buffer> => Readable.from([Buffer.concat(lines)]);
  await readInput({ name: "lines", isRepeatable: true, open } as Input, {
    onChecked: () => {},
    take: async (more) => void read.push(...more),
    takeExtras: async () => {},
  });
  return read;
}

const factsOf = ({ key, value, expiresAtMs }: DataRecord) => [latin1(key), digestOf(value, 0), expiresAtMs];

/** Stores a small value with SHERD.MRESTORE, and reads it with SHERD.MDUMP and from its row. */
function expectStoredWhole(record: DataRecord): void {
  const small = smallValueOf(record);
  if (small === undefined) return;
  const rows = new Rows();
  expect(rows.run("sherd.mrestore", "nx", KEY, small)).toMatchObject({ items: [{ value: 1 }] });
  const dumped = rows.run("sherd.mdump", KEY) as unknown as { items: [{ bytes: Uint8Array }] };
  expect(factsOf(recordOf(0, KEY, dumped.items[0].bytes) as DataRecord)).toEqual(factsOf(record));
  for (const row of rows.rows.values()) {
    const value = transferTypeOf(row.kind)?.fromRow(row, 0) as ChunkedValue;
    expect(factsOf({ ...record, value })).toEqual(factsOf(record));
  }
}

test("values stay the same through RDB in any chunks, the lines of an export, batches and rows", async () => {
  await fc.assert(
    fc.asyncProperty(keys, fc.constantFrom(3, 61, 1 << 20), async (values, chunkBytes) => {
      const file = fileOf(values);
      const records = await recordsIn(file, file.length > 2_000 ? Math.max(61, chunkBytes) : chunkBytes);
      const again = fileOf(records.map(({ value, expiresAtMs }) => [sourceOf(value, 0), expiresAtMs]));
      expect(latin1(again)).toBe(latin1(file));
      const facts = records.map(factsOf);
      const read = await throughLines(records);
      expect(read.map(factsOf)).toEqual(facts);
      for (const record of [...records, ...read]) expectStoredWhole(record);
    }),
    { numRuns: scaled(120) },
  );
});

test("the compact encodings give their elements, whether or not they fit the packed form", async () => {
  const element = fc.oneof(text, fc.integer(), fc.maxSafeInteger());
  await fc.assert(
    fc.asyncProperty(paired(fc.tuple(element, fc.maxSafeInteger())), async (entries) => {
      const fields = entries.flatMap(([name, [value]]) => [latin1(name), value]);
      const scores = entries.flatMap(([name, [, number]]) => [latin1(name), number]);
      const file = bytesFrom(
        "REDIS0012",
        bytesFrom(16, rdbString("hash"), listpack(...fields)),
        bytesFrom(17, rdbString("zset"), listpack(...scores)),
        bytesFrom(18, rdbString("list"), 2, 2, listpack(...fields), 2, listpack(...scores)),
        bytesFrom(20, rdbString("set"), listpack(...fields)),
        bytesFrom(255, new Uint8Array(8)),
      );
      const parts = (await recordsIn(file, 1_000)).map(({ value }) =>
        value instanceof ChunkedValue ? [...value.items()].flat().map(latin1) : [],
      );
      expect(parts).toEqual([fields, scores, [...fields, ...scores], fields].map((all) => all.map(String)));
    }),
    { numRuns: scaled(60) },
  );
});
