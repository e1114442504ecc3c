import { spawnSync } from "node:child_process";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { type Compression, decompress } from "./compression.ts";

const read = (pieces: readonly Buffer[], method: Compression = "gzip"): Promise<string> =>
  text(decompress(Readable.from(pieces), method));

/** The bytes as one piece, and as two pieces for each possible boundary. */
function splits(...parts: readonly Buffer[]): Buffer[][] {
  const bytes = Buffer.concat(parts);
  return [[bytes], ...Array.from(bytes.subarray(1), (_, at) => [bytes.subarray(0, at + 1), bytes.subarray(at + 1)])];
}

const [ONE, TWO, ZEROS] = [gzipSync("one"), gzipSync("two"), Buffer.alloc(3)];

test("all gzip members are read, and zero padding at the end is ignored", async () => {
  for (const pieces of splits(ONE, TWO, ZEROS)) expect(await read(pieces)).toBe("onetwo");
  const large = "x".repeat(3_000_000);
  expect((await read([Buffer.concat([gzipSync(large), ZEROS]), ZEROS])).length).toBe(large.length);
});

test("data after gzip's zero padding is an error, and so is other trailing data", async () => {
  for (const pieces of splits(ONE, ZEROS, TWO))
    await expect(read(pieces)).rejects.toThrow(`it ends after ${ONE.length} bytes, but zero bytes and then more data`);
  for (const rest of ["\n", "junk"])
    for (const pieces of splits(ONE, Buffer.from(rest))) await expect(read(pieces)).rejects.toThrow();
});

test("a reader that leaves early closes the input", async () => {
  const input = Readable.from(Array.from({ length: 1_000 }, () => gzipSync("x".repeat(1_000))));
  const closed = new Promise((resolve) => input.on("error", () => {}).on("close", resolve));
  for await (const _ of decompress(input, "gzip")) break;
  await closed;
  expect(input.readableEnded).toBe(false);
});

const bzip2 = spawnSync("bzip2", { input: "one" });

test.runIf(bzip2.error === undefined)("data that bzip2 ignores is an error", async () => {
  await expect(read([bzip2.stdout, ZEROS, bzip2.stdout], "bzip2")).rejects.toThrow("trailing garbage");
});
