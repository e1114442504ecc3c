import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "./foreign.ts";

/** The first release. Every cluster that it began can be upgraded node by node. */
const COMMIT = "8043f34";
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const CACHE = join(ROOT, "node_modules", ".cache", `sherd-${COMMIT}`);
const INSTALL = 'import("./scripts/prepare.mjs").then(({ prepare }) => prepare())';

/** A shallow clone, as machines for tests may have one, cannot build it. */
export async function historyHasRelease(): Promise<boolean> {
  return (await run("git", ["cat-file", "-e", `${COMMIT}^{commit}`], { cwd: ROOT })).code === 0;
}

/** The `sherd` of the release, built from this repository's history the first time. */
export async function releasedSherd(): Promise<string> {
  const program = join("packages", "server", "bin", "sherd.cjs");
  if (existsSync(CACHE)) return join(CACHE, program);
  // Test files run beside each other, and each may find it missing.
  const beside = `${CACHE}.${process.pid}`;
  rmSync(beside, { recursive: true, force: true });
  mkdirSync(beside, { recursive: true });
  const archive = `${beside}.tar`;
  await must("git", ["archive", "--output", archive, COMMIT], ROOT);
  await must("tar", ["xf", archive, "-C", beside], ROOT);
  rmSync(archive);
  await must(process.execPath, ["-e", INSTALL], beside);
  if (existsSync(CACHE)) rmSync(beside, { recursive: true });
  else renameSync(beside, CACHE);
  return join(CACHE, program);
}

async function must(program: string, args: readonly string[], cwd: string): Promise<void> {
  const { code, output } = await run(program, args, { cwd });
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} in ${cwd}: ${output}`);
}
