import { Readable } from "node:stream";
import fc from "fast-check";
import { expect, test } from "vitest";
import { readInput } from "../export-file/read-file.ts";
import { writeLines } from "../export-file/write-lines.ts";
import { NO_EXTRAS } from "../extras/extras.ts";
import type { Input } from "../files/input.ts";
import { digestOf } from "../types/table.ts";
import { holesOf } from "./holes.ts";
import { ChunkedValue, disposeValue, type Value } from "./value.ts";

const MIB = 1024 * 1024;

async function exported(value: Value): Promise<string> {
  let text = "";
  const records = [{ database: 0, key: Buffer.from("k"), value, expiresAtMs: undefined }];
  const write = async (bytes: string | Uint8Array) => void (text += Buffer.from(bytes).toString());
  await writeLines(write, (sink) => sink.take(records), NO_EXTRAS);
  return text;
}

async function digestIn(text: string): Promise<string> {
  let digest = "";
  const input: Input = {
    name: "file",
    isRepeatable: false,
    firstBytes: Buffer.from("{"),
    open: () => Readable.from([Buffer.from(text)]),
  };
  await readInput(input, {
    onChecked: () => undefined,
    takeExtras: () => Promise.resolve(),
    async take([record]) {
      digest = digestOf(record!.value, 0);
      disposeValue(record!.value);
    },
  });
  return digest;
}

test("a string with any runs of zeros survives an export", async () => {
  const length = fc.oneof(fc.nat(20_000), fc.constantFrom(1, 1_023, 1_024, 1_025, 2_048));
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(length, fc.constantFrom(0, 0, 200))), async (runs) => {
      const value = Buffer.concat(runs.map(([bytes, fill]) => Buffer.alloc(bytes, fill)));
      expect(await digestIn(await exported(value))).toBe(digestOf(value, 0));
    }),
  );
});

test("holes survive the temporary file and the export", async () => {
  const pieces = Array.from({ length: 10 }, () => [Buffer.alloc(MIB, "x"), ...holesOf(MIB + 1)]).flat();
  const text = await exported(
    new ChunkedValue(
      "string",
      pieces.map((piece) => [piece]),
    ),
  );
  expect([text.includes('"version":5'), text.length < 11 * MIB]).toEqual([true, true]);
  expect(await digestIn(text)).toBe(digestOf(Buffer.concat(pieces), 0));
});

test.each([
  ["string", -1, "must be a whole number"],
  ["string", "7", "must be a whole number"],
  ["string", 2 ** 50, "536870912 are allowed"],
  ["json", 1, "only the chunks of a string or a Bloom filter"],
])("a chunk of a %s with %j zeros is refused", async (type, zeros, message) => {
  const lines = [
    { format: "sherd-export", version: 5 },
    { key: "k", type, chunks: 1 },
    { chunk: 1, zeros, value: "1" },
  ];
  await expect(digestIn(lines.map((line) => `${JSON.stringify(line)}\n`).join(""))).rejects.toThrow(message);
});
