import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { deflateRawSync, gunzipSync, inflateRawSync } from "node:zlib";
import { expect, test } from "vitest";
import { deflateBlock, parallelGzip } from "./deflate.ts";

const MIB = 1024 * 1024;
const NOISE = Buffer.from(createHash("shake128", { outputLength: 0.75 * MIB }).digest("base64"));
const TEXT = Buffer.alloc(MIB, '{"key":"user:1","value":"text"}\n');

test.each([0, 1, MIB, MIB + 1, 6 * MIB])("%i bytes become one gzip member", async (length) => {
  const plain = Buffer.concat([NOISE, TEXT, TEXT, NOISE, TEXT, TEXT]).subarray(0, length);
  const packed = await buffer(Readable.from([plain.subarray(0, 7), plain.subarray(7)]).pipe(parallelGzip(2)));
  expect(gunzipSync(packed).equals(plain)).toBe(true);
  expect(inflateRawSync(packed.subarray(10)).length).toBe(length);
});

test.each([
  ["text", TEXT],
  ["distant repetitions", Buffer.alloc(MIB, NOISE.subarray(0, 20_000))],
  ["text with noise in the sample", Buffer.from(TEXT).fill(NOISE, MIB / 2, (MIB * 5) / 8)],
])("%s is searched for matches", async (_name, block) => {
  expect((await deflateBlock(block, { level: 1 })).length).toBe(deflateRawSync(block, { level: 1 }).length);
});

test("noise gets only Huffman coding, which suits it better", async () => {
  expect((await deflateBlock(NOISE, { level: 1 })).length).toBeLessThan(deflateRawSync(NOISE, { level: 1 }).length);
});
