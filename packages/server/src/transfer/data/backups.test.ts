import { createHash } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import {
  acceptBackup,
  backupName,
  backupsIn,
  removeIncomplete,
  removeLeftovers,
  removeOldBackups,
  resumeUnfinished,
  UNVERIFIED,
  verifyBackup,
  withLock,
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
  expect(await backupsIn(directory)).toEqual([]);
  const path = await backUp(1);
  expect(readFileSync(`${path}.sha256`, "utf8")).toBe(`${WRITTEN.sha256}  sherd-2026-01-01T00-00-00.000Z.jsonl\n`);
  expect(await verifyBackup(path)).toMatchObject({ keys: 1 });
  writeFileSync(path, TEXT.replace('"v"', '"w"'));
  await expect(verifyBackup(path)).rejects.toThrow("its SHA-256 is");
});

test("the oldest backups are removed, but never the new one, a later one or another file", async () => {
  const [first, second, third, fourth] = [await backUp(1), await backUp(2), await backUp(3), await backUp(4)];
  const beforeClockChange = await backUp(9);
  for (const name of ["notes.txt", `${basename(second)}.copy`]) writeFileSync(join(directory, name), "");
  expect(await removeOldBackups(directory, { path: fourth, keys: 1 }, Number.POSITIVE_INFINITY)).toEqual({
    removed: [],
    ignored: [],
  });
  expect(await removeOldBackups(directory, { path: fourth, keys: 1 }, 2)).toEqual({
    removed: [first, second],
    ignored: [`${beforeClockChange}: it is dated later than the new backup.`],
  });
  expect(await backupsIn(directory)).toEqual([third, fourth, beforeClockChange]);
  expect(readdirSync(directory)).toHaveLength(3 * 2 + 2);
});

test("a corrupt or foreign file displaces no backup, and is not removed", async () => {
  const ofOther = TEXT.replace("}", ',"cluster":"other"}');
  const writtenOfOther = { sha256: createHash("sha256").update(ofOther).digest("hex"), keys: 1 };
  await backUp(1, ofOther, writtenOfOther);
  const [oldest, good] = [await backUp(2), await backUp(3)];
  writeFileSync(await backUp(4), TEXT.replace('"v"', '"w"'));
  writeFileSync(await backUp(5), "");
  rmSync(`${await backUp(6)}.sha256`);
  await backUp(7, ofOther, writtenOfOther);
  const notFile = await backUp(8);
  rmSync(notFile);
  mkdirSync(notFile);
  const reasons = ["EISDIR", "another cluster", "is missing", "not an export", "its SHA-256 is", "another cluster"];
  expect(await removeOldBackups(directory, { path: await backUp(9), keys: 1 }, 2)).toEqual({
    removed: [oldest],
    ignored: reasons.map((reason) => expect.stringContaining(reason) as string),
    unreadable: [notFile],
  });
  expect(await backupsIn(directory)).toHaveLength(8);
  expect(await verifyBackup(good)).toMatchObject({ keys: 1 });
});

test("only one run at a time has the directory, unless it cannot hold a lock", async () => {
  const notices: string[] = [];
  const run = <T>(body: () => Promise<T>): Promise<T> => withLock(directory, (line) => notices.push(line), body);
  await expect(run(() => run(async () => "both"))).rejects.toThrow("Another `sherd backup` is running");
  expect([await run(async () => "next"), notices]).toEqual(["next", []]);
  rmSync(join(directory, ".sherd-backup"), { recursive: true });
  writeFileSync(join(directory, ".sherd-backup"), "");
  expect([await run(async () => "unlocked"), notices]).toEqual([
    "unlocked",
    [expect.stringContaining("cannot be locked")],
  ]);
});

test("the leftovers of killed runs are removed after a day", async () => {
  const path = await backUp(1);
  for (const end of [".unverified", ".unverified.77.new"]) writeFileSync(path + end, "");
  for (const name of readdirSync(directory)) utimesSync(join(directory, name), 0, 0);
  writeFileSync(`${path}.unverified.78.new`, "");
  await removeLeftovers(directory);
  await resumeUnfinished(directory, () => {});
  expect(readdirSync(directory).sort()).toEqual(
    ["", ".sha256", ".unverified.78.new"].map((end) => basename(path) + end),
  );
});

async function backUpKeys(day: number, keys: number, cluster = "own"): Promise<{ path: string; keys: number }> {
  const lines = Array.from({ length: keys }, (_, at) => ({ key: `k${at}`, value: "v" }));
  const text = [{ format: "sherd-export", version: 1, cluster }, ...lines, { keys }]
    .map((line) => `${JSON.stringify(line)}\n`)
    .join("");
  return { path: await backUp(day, text, { sha256: createHash("sha256").update(text).digest("hex"), keys }), keys };
}

test.for([
  { keep: 1, counts: [100, 0], left: [100, 0] },
  { keep: 1, counts: [1, 0, 0, 0], left: [1, 0] },
  { keep: 2, counts: [99, 100, 101, 0, 1, 2, 3, 49], left: [100, 101, 3, 49] },
  { keep: 1, counts: [100, 10, 0, 0], left: [100, 10, 0] },
  { keep: 1, counts: [100, 0, 0, 98], left: [98] },
  { keep: 1, counts: [100, 50], left: [50] },
])("--keep $keep leaves $left of backups with $counts keys", async ({ keep, counts, left }) => {
  for (const [at, keys] of counts.entries()) await removeOldBackups(directory, await backUpKeys(at + 1, keys), keep);
  expect(await Promise.all((await backupsIn(directory)).map(async (path) => (await verifyBackup(path)).keys))).toEqual(
    left,
  );
});

test("a truncated backup survives a collapse, until the operator allows its removal", async () => {
  const { path } = await backUpKeys(1, 100);
  writeFileSync(path, readFileSync(path).subarray(0, -20));
  const empty = await backUpKeys(2, 0);
  expect(await removeOldBackups(directory, empty, 1)).toMatchObject({ removed: [], collapse: { kept: [path] } });
  expect(await removeOldBackups(directory, { ...empty, allowsShrink: true }, 1)).toEqual({
    removed: [path],
    ignored: [],
  });
});

test("an incomplete backup is replaced neither by an empty one nor by one of another cluster", async () => {
  const { path } = await backUpKeys(1, 100);
  const incomplete = `${path}.incomplete`;
  renameSync(path, incomplete);
  const full = await backUpKeys(2, 100);
  expect((await removeIncomplete(directory, full)).removed).toEqual([]);
  utimesSync(incomplete, 0, 0);
  expect((await removeIncomplete(directory, await backUpKeys(3, 0))).collapse?.kept).toEqual([incomplete]);
  expect((await removeIncomplete(directory, await backUpKeys(4, 100, "other"))).removed).toEqual([]);
  expect((await removeIncomplete(directory, full)).removed).toEqual([incomplete]);
  expect(readdirSync(directory)).not.toContain(basename(incomplete));
});

/** Makes a run fail after the verification, because a directory is in the way of the file with this suffix. */
async function failAt(suffix: string): Promise<string> {
  const path = join(directory, backupName(Date.UTC(2026, 0, 1), "none"));
  mkdirSync(path + suffix);
  await expect(backUpKeys(1, 1)).rejects.toThrow(`kept as ${path}${UNVERIFIED}`);
  utimesSync(path + UNVERIFIED, 0, 0);
  await removeLeftovers(directory);
  await resumeUnfinished(directory, () => {});
  rmSync(path + suffix, { recursive: true });
  return path;
}

test("a verified backup that cannot be renamed stays until a later run can rename it", async () => {
  const path = await failAt("");
  await removeIncomplete(directory, await backUpKeys(2, 1));
  await resumeUnfinished(directory, () => {});
  expect(await verifyBackup(path)).toMatchObject({ keys: 1 });
});

test("a backup whose checksum cannot be written stays until a later backup replaces it", async () => {
  const path = await failAt(".sha256");
  expect((await removeIncomplete(directory, await backUpKeys(2, 0))).removed).toEqual([]);
  expect((await removeIncomplete(directory, await backUpKeys(3, 1))).removed).toEqual([path + UNVERIFIED]);
});

test.each([
  ["first", ""],
  ["second", TEXT],
])("an unverified backup whose %s section has a newer version is not corrupt", async (_which, before) => {
  const path = join(directory, backupName(Date.UTC(2026, 0, 1), "none")) + UNVERIFIED;
  writeFileSync(path, before + TEXT.replace('"version":1', '"version":99'));
  utimesSync(path, 0, 0);
  const lines: string[] = [];
  await resumeUnfinished(directory, (line) => void lines.push(line));
  expect(lines).toEqual([expect.stringContaining("version is 99")]);
  expect(readdirSync(directory)).toEqual([basename(path)]);
});
