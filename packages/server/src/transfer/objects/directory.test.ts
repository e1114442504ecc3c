import { mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type ObjectStore, openObjectStore } from "./index.ts";
import { testObjectStore } from "./testing/contract.ts";

function open(): Promise<ObjectStore> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-objects-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return openObjectStore(join(directory, "store"));
}

testObjectStore(open, [0, 3, 300_000]);

test("files are private, and neither empty folders nor the files of killed writers stay", async () => {
  const store = await open();
  await store.put("a/b/c", Buffer.from("x"));
  expect(statSync(store.locationOf("a/b/c")).mode & 0o777).toBe(0o600);
  await expect(store.get("a/b/c/d")).rejects.toThrow(/SHERD_STORAGE_REFUSED.*ENOTDIR/);
  expect(await store.folders("a/b/c/")).toEqual([]);
  await store.remove(["a/b/c"]);
  expect(await store.folders("")).toEqual([]);
  const unfinished = store.locationOf(".sherd-unfinished");
  for (const name of ["old", "recent"]) writeFileSync(join(unfinished, name), "");
  utimesSync(join(unfinished, "old"), 0, 0);
  await (await openObjectStore(store.locationOf())).put("d", Buffer.from("x"));
  expect(readdirSync(unfinished)).toEqual(["recent"]);
});
