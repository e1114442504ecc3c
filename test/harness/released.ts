import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "./external-programs.ts";

/** The commit of each release (docs/formats/README.md). Each of these releases supports a rolling upgrade. */
const COMMITS = {
  "0.1.0": "8043f34",
  "0.2.0": "e6fd413f",
  "0.3.0": "a9667c37",
  "0.4.0": "ef53bb8c",
  "0.5.0": "646d9a7e",
  "0.6.0": "4d88427a",
  "0.7.0": "e0600e5e",
} as const;
export type Release = keyof typeof COMMITS;
export const LAST_RELEASE = Object.keys(COMMITS).at(-1) as Release;
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const INSTALL = 'import("./scripts/prepare.mjs").then(({ prepare }) => prepare())';

/** Returns whether the git history contains the releases. A shallow clone, which is common in CI, does not. */
export async function historyHasRelease(): Promise<boolean> {
  return (await run("git", ["cat-file", "-e", `${COMMITS["0.1.0"]}^{commit}`], { cwd: ROOT })).code === 0;
}

/** Returns the path of a release's `sherd` executable. The first call builds it from the git history and caches it. */
export async function releasedSherd(release: Release = "0.1.0"): Promise<string> {
  const cache = join(ROOT, "node_modules", ".cache", `sherd-${release}`);
  const program = join("packages", "server", "bin", "sherd.cjs");
  if (existsSync(cache)) return join(cache, program);
  // Test files run in parallel and may all miss the cache, so each builds in its own directory and then renames it.
  const beside = `${cache}.${process.pid}`;
  rmSync(beside, { recursive: true, force: true });
  mkdirSync(beside, { recursive: true });
  const archive = `${beside}.tar`;
  await must("git", ["archive", "--output", archive, COMMITS[release]], ROOT);
  await must("tar", ["xf", archive, "-C", beside], ROOT);
  rmSync(archive);
  await must(process.execPath, ["-e", INSTALL], beside);
  if (existsSync(cache)) rmSync(beside, { recursive: true });
  else renameSync(beside, cache);
  return join(cache, program);
}

async function must(program: string, args: readonly string[], cwd: string): Promise<void> {
  const { code, output } = await run(program, args, { cwd });
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} in ${cwd}: ${output}`);
}
