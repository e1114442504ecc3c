import { gzipSync } from "node:zlib";
import { ExtData, encode } from "@msgpack/msgpack";
import fc from "fast-check";
import { expect, test } from "vitest";
import { utf8, utf8Bytes } from "./bytes.ts";
import { decodeValue } from "./decoding.ts";
import { timeOfId } from "./format.ts";

const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(" ", ""), "hex");
const compact = async (bytes: Uint8Array): Promise<string | undefined> => {
  const decoded = await decodeValue(bytes);
  return decoded && utf8(decoded.bytes).replace(/\n */g, "");
};

test("MessagePack of any JSON value is shown as that value", async () => {
  const property = fc.asyncProperty(fc.jsonValue(), async (value) => {
    expect(JSON.parse((await compact(encode([value]))) as string)).toEqual(JSON.parse(JSON.stringify([value])));
  });
  await fc.assert(property, { seed: 1 });
});

test("MessagePack is recognized with headers of every size", async () => {
  const values = [1, 2, 4, 8, 16, 17, 40, 300, 70_000].flatMap((length) => [
    "a".repeat(length),
    new Uint8Array(length).fill(97),
    new ExtData(1, new Uint8Array(length).fill(97)),
    new Array(length).fill(length),
    -length,
    -200 * length,
  ]);
  const map = (length: number) => Object.fromEntries(Array.from({ length }, (_, at) => [at, null]));
  const bytes = encode([...values, map(16), map(65_536), 0.5, 200], { forceFloat32: true });
  expect((await decodeValue(bytes))?.format).toBe("MessagePack");
});

test.each([
  ["84 a132 01 a131 02 01 03 a132 04", '{"2": 1,"1": 2,1: 3,"2": 4}'],
  ["82 a9 5f5f70726f746f5f5f 01 9101 c0", '{"__proto__": 1,[1]: null}'],
  ["92 cf ffffffffffffffff d3 8000000000000000", "[18446744073709551615,-9223372036854775808]"],
  ["92 a2 ff22 a3 e280ae", '[bytes("\\xff\\""),"\\u202e"]'],
  ["92 d6ff 00000001 d405 00", '[timestamp("1970-01-01T00:00:01.000Z"),extension(5, "\\x00")]'],
])("the MessagePack %s is shown as %s", async (bytes, text) => {
  expect(await compact(hex(bytes))).toBe(text);
});

test.each([
  ["a bitmap of one byte", "80"],
  ["a scalar", "a161"],
  ["a value with trailing bytes", "910101"],
  ["a truncated value", "9201"],
  ["an unused type", "91c1"],
  ["a timestamp of a wrong size", "91d4ff00"],
  ["deep nesting", `${"91".repeat(100_000)}01`],
  ["headers that claim gigabytes", "dcffff".repeat(300_000)],
])("%s is not decoded", async (_, bytes) => {
  expect(await decodeValue(hex(bytes))).toBeUndefined();
});

test("text that would exceed the limit is not produced", async () => {
  for (const bytes of [encode(new Array(500).fill(1)), utf8Bytes(JSON.stringify(new Array(400).fill(1)))])
    expect(await decodeValue(bytes, 1_000)).toBeUndefined();
});

test("gzip is decoded with its content, and damage is reported", async () => {
  expect(await decodeValue(gzipSync("[1]"))).toEqual({ format: "gzip, JSON", bytes: utf8Bytes("[\n  1\n]") });
  expect(await decodeValue(gzipSync("text"))).toEqual({ format: "gzip", bytes: utf8Bytes("text") });
  expect((await decodeValue(gzipSync("text").subarray(0, -1)))?.format).toBe("invalid gzip");
});

test("decompression stops at the limit, before it reaches the damaged end", async () => {
  const decoded = await decodeValue(gzipSync(Buffer.alloc(8 * 1024 * 1024)).subarray(0, -1), 1_024);
  expect(decoded).toEqual({
    format: "gzip",
    bytes: new Uint8Array(1_024),
    problem: "Only the first 1.0 KiB are shown.",
  });
});

test("only an ID that can be a time has one", () => {
  const ids = [`${new Date(2026, 0, 31, 12).getTime()}-5`, "0-1", "42-0", "18446744073709551615-0"];
  expect(ids.map(timeOfId)).toEqual(["2026-01-31 12:00:00", "", "", ""]);
});
