import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts } from "@sherd/testkit";
import { expect } from "vitest";
import { bytesIn, newDirectory } from "./directory.ts";
import { NO_REGISTRY, run } from "./external-programs.ts";

const PROGRAM = fileURLToPath(new URL("../e2e/programs/installed.mjs", import.meta.url));
/** The timeout is long because npm must install the build dependencies when it installs from a git repository. */
const INSTALL_MS = 900_000;
const INSTALLED_BYTES_MAX = 30 * 1024 * 1024;
export const TIMEOUT: { readonly timeout: number } = { timeout: INSTALL_MS + 120_000 };

/**
 * Installs the npm package `source` in a temporary directory and runs the example programs there. Returns a reason to
 * skip the test if npm cannot reach a registry.
 */
export async function installAndUse(source: string, flags: string[], npm = "npm"): Promise<string | undefined> {
  const cwd = newDirectory();
  writeFileSync(join(cwd, "package.json"), '{ "private": true }');
  const quiet = ["--no-audit", "--no-fund", "--prefer-offline"];
  const installed = await run(npm, ["install", ...quiet, ...flags, source], { cwd, timeoutMs: INSTALL_MS });
  if (installed.code !== 0 && NO_REGISTRY.test(installed.output)) return "not run: npm reaches no registry here";
  expect(installed, installed.output).toMatchObject({ code: 0 });
  expect(bytesIn(join(cwd, "node_modules"))).toBeLessThan(INSTALLED_BYTES_MAX);
  // The manual's upgrade steps refer to the changelog.
  expect(readFileSync(join(cwd, "node_modules/sherd/CHANGELOG.md"), "utf8")).toContain("### Required steps");
  copyFileSync(PROGRAM, join(cwd, "installed.mjs"));
  const used = await run(execPath, ["installed.mjs", ...(await freePorts(5)).map(String)], { cwd });
  expect(used).toEqual({ code: 0, output: "OK\nhello\nvisits: 1\n" });
  return undefined;
}
