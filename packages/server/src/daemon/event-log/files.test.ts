import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { EventFiles } from "./files.ts";

const EVENT = { kind: "users", text: "ACL DELUSER a", atMs: 1, firstAtMs: 1, count: 1, sequence: 1 } as const;

function open() {
  const root = mkdtempSync(join(tmpdir(), "sherd-events-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const directory = join(root, "events");
  const warnings: string[] = [];
  return { directory, warnings, files: new EventFiles(directory, { log: (_, text) => void warnings.push(text) }) };
}

test("closing saves the latest events, and a corrupt file loses only its own", async () => {
  const { directory, warnings, files } = open();
  files.save("users", []);
  files.save("users", [EVENT]);
  await files.close();
  writeFileSync(join(directory, "flushdb.json"), "[{");
  writeFileSync(join(directory, "swapdb.json"), "[{}]");
  expect(files.load()).toEqual([EVENT]);
  expect(warnings).toHaveLength(2);
});

test("a failed write is reported and tried again", async () => {
  const { directory, warnings, files } = open();
  writeFileSync(directory, "");
  files.save("users", [EVENT]);
  await expect.poll(() => warnings, { timeout: 10_000 }).toEqual([expect.stringContaining("cannot be written")]);
  rmSync(directory);
  await expect.poll(() => files.load(), { timeout: 10_000 }).toEqual([EVENT]);
  await files.close();
});
