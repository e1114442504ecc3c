import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { skipSyncsInThisThread } from "../platform/syncs.ts";
import { createTemporaryDirectory } from "./temporary-directory.ts";

test("only the abandoned directories of this host's temporary nodes are removed", async () => {
  const parent = mkdtempSync(join(tmpdir(), "sherd-test-"));
  vi.stubEnv("TMPDIR", parent);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(parent, { recursive: true });
  });
  const inUse = await createTemporaryDirectory();
  const marker = "sherd-temporary-node";
  for (const name of ["sherd-temporary-abandoned", "sherd-temporary-remote", "renamed"])
    cpSync(join(inUse.path, marker), join(parent, name, marker));
  writeFileSync(join(parent, "sherd-temporary-remote", marker), "another host");
  mkdirSync(join(parent, "sherd-temporary-unmarked"));
  symlinkSync("renamed", join(parent, "sherd-temporary-link"));

  await (await createTemporaryDirectory()).release();
  const kept = ["renamed", "sherd-temporary-link", "sherd-temporary-remote", "sherd-temporary-unmarked"];
  expect(readdirSync(parent).sort()).toEqual([...kept, basename(inUse.path)].sort());
  expect(readdirSync(join(parent, "renamed"))).toEqual([marker]);
  await inUse.release();
  expect(readdirSync(parent).sort()).toEqual(kept);
});

test("the main thread of a process cannot skip syncs", () => {
  expect(skipSyncsInThisThread).toThrow("only a temporary node's own threads skip syncs");
});
