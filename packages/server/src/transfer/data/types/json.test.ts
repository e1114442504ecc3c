import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ValueWalk } from "../cluster-snapshot/value-walk.ts";
import { checkExport } from "../export-file/read-file.ts";
import { writeExport } from "../export-file/write-file.ts";
import { ChunkedValue } from "../values/value.ts";
import { jsonType } from "./json.ts";

function newPath(): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-export-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, "keys.jsonl");
}

test("the digest of a document ignores the order of keys, and nothing else", () => {
  const digest = (text: string): string => jsonType.digest(new ChunkedValue("json", [[Buffer.from(text)]]), 0);
  expect(digest('{"ab":[{"y":1,"":{}}],"a":"},","a\\"":2}')).toBe(digest('{"a\\"":2,"a":"},","ab":[{"":{},"y":1}]}'));
  const different = ['{"a":1,"b":2}', '{"b":1,"a":2}', '{"a":1.0,"b":2}', "[1,2]", "[2,1]"];
  expect(new Set(different.map(digest)).size).toBe(different.length);
});

test("a large document is exported as text, although its pages end within characters", async () => {
  const [path, text] = [newPath(), Buffer.from(`"${"😀".repeat(2_200_000)}"`)];
  async function* stringPieces(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < text.length; at += 2 ** 20) yield text.subarray(at, at + 2 ** 20);
  }
  const value = await jsonType.fromPages({ stringPieces } as ValueWalk, 0);
  await writeExport(path, (sink) => sink.take([{ database: 0, key: Buffer.from("k"), value, expiresAtMs: undefined }]));
  const chunks = readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line.startsWith('{"chunk"'));
  expect(text.equals(Buffer.from(chunks.map((line) => (JSON.parse(line) as { value: string }).value).join("")))).toBe(
    true,
  );
});

test.each([
  [/:2: .*column 4/, [{ key: "k", type: "json", value: "[1,]" }]],
  [/:2: .*must be a string/, [{ key: "k", type: "json", value: { a: 1 } }]],
  [
    /:4: .*column 4/,
    [
      { key: "k", type: "json", chunks: 2 },
      { chunk: 1, value: "[1" },
      { chunk: 2, value: ",]" },
    ],
  ],
  [/:2: .*Bloom filter/, [{ key: "k", type: "bloom", value: "" }]],
])("the check before an import finds an invalid value: %s", async (error, lines) => {
  const [path, all] = [newPath(), [{ format: "sherd-export", version: 4 }, ...lines, { keys: 1 }]];
  writeFileSync(path, all.map((line) => `${JSON.stringify(line)}\n`).join(""));
  await expect(checkExport(path)).rejects.toThrow(error);
});
