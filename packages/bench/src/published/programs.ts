/** Checks the programs that a benchmark starts. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { ROOT } from "../pages/files.ts";

const CLI = "packages/server/bin/sherd.cjs";

export function versionOf(program: string): string {
  try {
    return /\d+\.\d+\.\d+/.exec(execFileSync(program, ["--version"], { encoding: "utf8" }))?.[0] ?? "unknown";
  } catch (error) {
    throw new Error(`${program} must be on the PATH (docs/inside/benchmarks.md)`, { cause: error });
  }
}

/** Users run the bundle. After a compilation without bundling, `sherd` runs the slower unbundled modules. */
export function requireBundle(cli: string = join(ROOT, CLI)): void {
  const path = join(cli, "../build.cjs");
  // The first releases have no bundle.
  if (!existsSync(path)) return;
  const build = createRequire(import.meta.url)(path) as { folder(): string };
  if (build.folder() !== "program")
    throw new Error(`the bundle of ${cli} is missing or out of date: run npm run build`);
}

export const sherdVersion = (cli: string = join(ROOT, CLI)): string =>
  (JSON.parse(readFileSync(join(cli, "../../../../package.json"), "utf8")) as { version: string }).version;

/** Another build of sherd. */
export interface Build {
  /** The path of its `bin/sherd.cjs`. */
  readonly cli: string;
  readonly title: string;
}

/** Parses `--beside`, which names a built checkout or its `bin/sherd.cjs`. */
export function otherBuild(given: string | undefined): Build | undefined {
  if (given === undefined) return undefined;
  const cli = given.endsWith(".cjs") ? resolve(given) : resolve(given, CLI);
  if (!existsSync(cli)) throw new RangeError(`--beside must name a built checkout of sherd, but ${cli} does not exist`);
  requireBundle(cli);
  return { cli, title: `other build (${sherdVersion(cli)})` };
}
