import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "./external-programs.ts";

/** The releases whose data `test/freeze` records (docs/formats/README.md). Tests build only the last one. */
const HISTORY = {
  "0.1.0": { commit: "8043f34", level: 1 },
  "0.2.0": { commit: "e6fd413f", level: 2 },
  "0.3.0": { commit: "a9667c37", level: 3 },
  "0.4.0": { commit: "ef53bb8c", level: 4 },
  "0.5.0": { commit: "646d9a7e", level: 5 },
  "0.6.0": { commit: "4d88427a", level: 6 },
  "0.7.0": { commit: "e0600e5e", level: 7 },
  "0.9.0": { commit: "b06a292b", level: 8 },
  "0.10.0": { commit: "e37532b9", level: 9 },
} as const;
export type Release = keyof typeof HISTORY;
export const LAST_RELEASE = Object.keys(HISTORY).at(-1) as Release;
export const levelOf = (release: Release): number => HISTORY[release].level;
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const INSTALL = 'import("./scripts/prepare.mjs").then(({ prepare }) => prepare())';

/** Returns whether the git history contains the last release. A shallow clone, which is common in CI, does not. */
export async function historyHasRelease(): Promise<boolean> {
  return (await run("git", ["cat-file", "-e", `${HISTORY[LAST_RELEASE].commit}^{commit}`], { cwd: ROOT })).code === 0;
}

/** Returns the path of a release's `sherd` executable. The first call builds it from the git history and caches it. */
export async function releasedSherd(release: Release = LAST_RELEASE): Promise<string> {
  const cache = join(ROOT, "node_modules", ".cache", `sherd-${release}`);
  const program = join("packages", "server", "bin", "sherd.cjs");
  if (existsSync(cache)) return join(cache, program);
  // Test files run in parallel and may all miss the cache, so each builds in its own directory and then renames it.
  const beside = `${cache}.${process.pid}`;
  rmSync(beside, { recursive: true, force: true });
  mkdirSync(beside, { recursive: true });
  const archive = `${beside}.tar`;
  await must("git", ["archive", "--output", archive, HISTORY[release].commit], ROOT);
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
