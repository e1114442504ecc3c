import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeCommand } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { openAppendOnlyDirectory } from "../rdb/index.ts";
import { type Survey, survey } from "./import-redis.ts";

async function surveyOf(base: Uint8Array, last: Uint8Array): Promise<Survey> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-aof-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = { base, last, "aof.manifest": "file base seq 1 type b\nfile last seq 1 type i\n" };
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(directory, name), bytes);
  const options = { name: "aof", scope: { only: undefined }, skipsUnsupported: false, notify: () => {} };
  return survey(await openAppendOnlyDirectory(directory), options);
}

test("only the last file of an append-only directory may be truncated", async () => {
  const whole = encodeCommand(["SET", "a", "1"]);
  const cut = encodeCommand(["SET", "b", "x".repeat(1_000)]).subarray(0, 100);
  expect(await surveyOf(whole, cut)).toMatchObject({ commands: 1, isTruncated: true });
  for (const base of [cut, encodeCommand(["MULTI"])])
    for (const last of [whole, Buffer.alloc(0)]) await expect(surveyOf(base, last)).rejects.toThrow("is truncated");
});

test("an annotation at the end of a file is not part of the next file's unfinished transaction", async () => {
  const [set, multi] = [encodeCommand(["SET", "a", "1"]), encodeCommand(["MULTI"])];
  const base = Buffer.concat([set, Buffer.from("#TS:1\r\n")]);
  expect(await surveyOf(base, multi)).toMatchObject({ commandBytes: set.length, isTruncated: true });
  await expect(surveyOf(Buffer.concat([base, multi]), set)).rejects.toThrow("is truncated");
});
