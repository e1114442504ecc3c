import { Readable } from "node:stream";
import { expect, test } from "vitest";
import {
  fromHex,
  jsonModule,
  REDIS_DOCUMENT,
  REDIS_FILTER,
  stringItem,
} from "../../core/rdb/testing/module-payloads.ts";
import { bytesFrom, rdbString } from "../../core/rdb/testing/payloads.ts";
import { type ChunkedValue, describeLeftOut, textOf } from "../data/index.ts";
import { ByteStream } from "./byte-stream.ts";
import { readRdb } from "./read-rdb.ts";

const key = (name: string, value: Uint8Array): Uint8Array => bytesFrom(7, rdbString(name), value);

test("a file is read on after modules' auxiliary data, and after values that cannot be stored", async () => {
  const filter = REDIS_FILTER.subarray(1, -10);
  const [versionAt, optionsAt] = [8, 14];
  const file = bytesFrom(
    "REDIS0012",
    bytesFrom(247, jsonModule(3, 2, 1, stringItem("settings"))),
    key("deep", jsonModule(0, fromHex(`${"024040 0201".repeat(200)} 0201`))),
    key("huge-number", jsonModule(3, stringItem("9e999"))),
    key("future-document", jsonModule(9, 2, 1)),
    key("future-filter", filter.with(versionAt, 9)),
    key("old-hash", filter.with(optionsAt, 1)),
    key("document", REDIS_DOCUMENT.subarray(1, -10)),
    key("filter", filter),
    bytesFrom(247, filter.subarray(0, 9), 2, 2, 0),
    bytesFrom(255, new Uint8Array(8)),
  );
  const found: string[] = [];
  const stream = new ByteStream(Readable.from(Array.from(file, (byte) => Uint8Array.of(byte))));
  const { unsupported, modules } = await readRdb(stream, "file", {
    async take(records) {
      for (const record of records) found.push(`${textOf(record.key)} ${(record.value as ChunkedValue).type}`);
    },
  });
  expect(found).toEqual(["document json", "filter bloom"]);
  expect([...modules]).toEqual(["ReJSON-RL", "MBbloom--"]);
  expect(describeLeftOut(unsupported)).toMatch(
    /"deep".*"huge-number".*"future-document".*"future-filter".*"old-hash"/s,
  );
});

async function read(...parts: readonly (number | string | Uint8Array)[]) {
  const found: string[] = [];
  const stream = new ByteStream(Readable.from([bytesFrom(...parts, 255, new Uint8Array(8))]));
  const { unsupported } = await readRdb(stream, "file", {
    async take(records) {
      for (const record of records) found.push(`${textOf(record.key)} ${record.expiresAtMs}`);
    },
  });
  return { found, leftOut: describeLeftOut(unsupported) };
}

const EXPIRY = bytesFrom(253, 9, 0, 0, 0);
const STRING = bytesFrom(0, rdbString("k"), rdbString("v"));

test("a file of version 81 is read, and its path hashes are named", async () => {
  const path = bytesFrom(rdbString("a/b"), 2, ...["f", "1", "g", "x"].map(rdbString));
  const { found, leftOut } = await read("VALKEY081", 23, rdbString("tree"), 2, path, path, EXPIRY, STRING);
  expect(found).toEqual(["k 9000"]);
  expect(leftOut).toContain('"tree"');
  await expect(read("VALKEY082", STRING)).rejects.toThrow("81 of Valkey");
});

test("the opcodes of Redis Enterprise are skipped, and an unknown one is not taken for a truncation", async () => {
  const length = bytesFrom(0x7f, 0xff);
  expect((await read("REDIS0012", 121, length, EXPIRY, 107, length, STRING)).found).toEqual(["k 9000"]);
  await expect(read("REDIS0012", 101, length, STRING)).rejects.toThrow("unknown type 101");
});
