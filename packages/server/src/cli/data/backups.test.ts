import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import {
  acceptBackup,
  backupName,
  backupsIn,
  removeLeftovers,
  removeOldBackups,
  UNVERIFIED,
  verifyBackup,
} from "./backups.ts";

const TEXT = '{"format":"sherd-export","version":1}\n{"key":"k","value":"v"}\n{"keys":1}\n';
const WRITTEN = { sha256: createHash("sha256").update(TEXT).digest("hex"), keys: 1 };
let directory = "";

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "sherd-backups-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
});

async function backUp(day: number, text = TEXT, written = WRITTEN): Promise<string> {
  const path = join(directory, backupName(Date.UTC(2026, 0, day), "none"));
  writeFileSync(path + UNVERIFIED, text);
  await acceptBackup(path, written);
  return path;
}

test("a backup gets its name only if it has the bytes and the keys that were written", async () => {
  await expect(backUp(1, TEXT.replace('"v"', '"w"'))).rejects.toThrow("SHERD_BACKUP_CORRUPT");
  await expect(backUp(1, TEXT, { ...WRITTEN, keys: 2 })).rejects.toThrow("it has 1 keys, but 2 were written");
  expect(backupsIn(directory)).toEqual([]);
  const path = await backUp(1);
  expect(readFileSync(`${path}.sha256`, "utf8")).toBe(`${WRITTEN.sha256}  sherd-2026-01-01T00-00-00.000Z.jsonl\n`);
  expect(await verifyBackup(path)).toMatchObject({ keys: 1 });
  writeFileSync(path, TEXT.replace('"v"', '"w"'));
  await expect(verifyBackup(path)).rejects.toThrow("its SHA-256 is");
});

test("the oldest backups are removed, but never the new one or another file", async () => {
  const [second, third, fourth] = [await backUp(2), await backUp(3), await backUp(4)];
  const afterClockChange = await backUp(1);
  for (const name of ["notes.txt", `${basename(second)}.copy`]) writeFileSync(join(directory, name), "");
  expect(removeOldBackups(directory, afterClockChange, Number.POSITIVE_INFINITY)).toEqual([]);
  expect(removeOldBackups(directory, afterClockChange, 2)).toEqual([second, third]);
  expect(backupsIn(directory)).toEqual([afterClockChange, fourth]);
  expect(readdirSync(directory)).toHaveLength(2 * 2 + 2);
});

test("the leftovers of killed runs are removed after a day", async () => {
  const path = await backUp(1);
  for (const end of [".unverified", ".unverified.77.new", ".incomplete"]) writeFileSync(path + end, "");
  for (const name of readdirSync(directory)) utimesSync(join(directory, name), 0, 0);
  writeFileSync(`${path}.unverified.78.new`, "");
  removeLeftovers(directory);
  expect(readdirSync(directory).sort()).toEqual(
    ["", ".sha256", ".unverified.78.new"].map((end) => basename(path) + end),
  );
});
