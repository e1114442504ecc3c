import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "./foreign.ts";

/** The commit of each release (docs/formats/README.md). A cluster of any of them can be upgraded node by node. */
const COMMITS = { "0.1.0": "8043f34", "0.2.0": "e6fd413f" } as const;
export type Release = keyof typeof COMMITS;
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const INSTALL = 'import("./scripts/prepare.mjs").then(({ prepare }) => prepare())';

/** A shallow clone, as machines for tests may have one, cannot build it. */
export async function historyHasRelease(): Promise<boolean> {
  return (await run("git", ["cat-file", "-e", `${COMMITS["0.1.0"]}^{commit}`], { cwd: ROOT })).code === 0;
}

/** The `sherd` of the release, built from this repository's history the first time. */
export async function releasedSherd(release: Release = "0.1.0"): Promise<string> {
  const cache = join(ROOT, "node_modules", ".cache", `sherd-${release}`);
  const program = join("packages", "server", "bin", "sherd.cjs");
  if (existsSync(cache)) return join(cache, program);
  // Test files run beside each other, and each may find it missing.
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
