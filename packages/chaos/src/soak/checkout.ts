import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT: string = fileURLToPath(new URL("../../../..", import.meta.url));
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;

const git = (...args: string[]): string =>
  execFileSync("git", args, { cwd: ROOT, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX }).trim();

/** Returns the commit, with a hash of the uncommitted changes if there are any. */
export function currentRevision(): string {
  const commit = git("rev-parse", "--short", "HEAD");
  const changes = git("diff", "HEAD");
  return changes === "" ? commit : `${commit}+${createHash("sha256").update(changes).digest("hex").slice(0, 6)}`;
}

/** This suite consists of the files `*.long.test.ts` in the packages. */
const PACKAGES_SUITE = "packages";

/** Lists the long suites except `bugs`. The soak runs that suite bug by bug, so that it can stop between two. */
export const longSuites = (): string[] =>
  readdirSync(join(ROOT, "test", "long"))
    .filter((file) => file.endsWith(".test.ts") && !file.startsWith("bugs-"))
    .map((file) => file.replace(".test.ts", ""))
    .concat(PACKAGES_SUITE)
    .sort();

/** Returns the argument with which vitest finds a long suite. */
export const filterOfSuite = (name: string): string => (name === PACKAGES_SUITE ? name : `test/long/${name}.test.ts`);

export const propertyTestFiles = (): string[] =>
  git("grep", "-l", "fast-check", "--", "packages/*.test.ts").split("\n");
