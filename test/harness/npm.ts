import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { NO_REGISTRY, run } from "./external-programs.ts";

/** Copies a folder for the current test, installs the dependencies in its package.json, and returns the copy. */
export async function installedCopyOf(folder: string, skip: (why: string) => void): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "sherd-npm-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  cpSync(folder, cwd, { recursive: true });
  const installed = await run("npm", ["install", "--no-audit", "--no-fund", "--prefer-offline"], { cwd });
  if (installed.code !== 0 && NO_REGISTRY.test(installed.output)) skip("not run: npm reaches no registry here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  return cwd;
}
