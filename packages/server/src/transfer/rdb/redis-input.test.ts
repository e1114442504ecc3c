import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { dataPaths } from "../../daemon/identity.ts";
import { backups, openInput } from "../data/index.ts";
import { openAppendOnlyDirectory, warningAboutPart } from "./redis-input.ts";

function directoryWith(names: readonly string[], contents: Uint8Array | string = ""): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-input-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of names) {
    if (name.endsWith("/")) mkdirSync(join(directory, name));
    else writeFileSync(join(directory, name), contents);
  }
  return directory;
}

test.each([
  [["dump.rdb", "appendonlydir/"], /Name \S+appendonlydir or \S+dump\.rdb\./],
  [[backups.backupName(0, "gzip"), backups.backupName(5_000, "gzip")], /The newest is \S+T00-00-05/],
  [[basename(dataPaths("node").identity)], /sherd export --data/],
  [["a.manifest", "b.manifest"], /several manifests/],
  [[], /Name a file/],
])("a directory with %j gets advice", async (names, advice) => {
  await expect(openAppendOnlyDirectory(directoryWith(names))).rejects.toThrow(advice);
});

test.each(["\n", "\r\n", "\r"])("a manifest with the line end %j lists all its files", async (end) => {
  const directory = directoryWith(["base", "incr"], "x");
  writeFileSync(join(directory, "a.manifest"), `file base seq 1 type b${end}file incr seq 1 type i${end}`);
  let text = "";
  for await (const bytes of (await openAppendOnlyDirectory(directory)).open()) text += Buffer.from(bytes).toString();
  expect(text).toBe("xx");
});

test("one file of an append-only directory gets a warning", () => {
  for (const name of ["appendonly.aof.2.base.rdb", "appendonly.aof.2.incr.aof"])
    expect(warningAboutPart(name)).toContain("name the directory");
  for (const name of ["appendonly.aof", "dump.2.rdb"]) expect(warningAboutPart(name)).toBe("");
});

test("a tar archive is named as such, but an RDB file that has its magic bytes is read", async () => {
  const open = (start: string) =>
    openInput(join(directoryWith(["f"], gzipSync(`${start.padEnd(257, "\0")}ustar\0`)), "f"));
  await expect(open("dump.rdb")).rejects.toThrow("is a tar archive");
  for await (const bytes of (await open("REDIS0011")).open()) expect(bytes).toHaveLength(263);
});
