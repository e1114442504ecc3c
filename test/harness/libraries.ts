/** The programs in test/compat/libraries, which use libraries as applications do. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { newDirectory } from "./directory.ts";
import { goMissing, NO_MODULES, type Run, run } from "./external-programs.ts";

type Skip = (why: string) => void;

export const libraryPath = (name: string): string =>
  fileURLToPath(new URL(`../compat/libraries/${name}`, import.meta.url));

/** Checks that each job has printed a line that reports success. */
export function expectAllOk(ended: Run, jobs: number): void {
  const lines = ended.output.split("\n").filter((line) => line.startsWith("ok: "));
  expect({ code: ended.code, ok: lines.length }, ended.output).toEqual({ code: 0, ok: jobs });
}

/** Builds a folder's program for the current test, and returns its path. */
export async function buildGo(folder: string, skip: Skip): Promise<string> {
  const why = await goMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const program = join(newDirectory(), "libraries");
  const built = await run("go", ["build", "-o", program, folder], { cwd: libraryPath("") });
  if (built.code !== 0 && NO_MODULES.test(built.output)) skip("not run: the modules cannot be fetched here");
  expect(built, built.output).toMatchObject({ code: 0 });
  return program;
}

export async function needSidekiq(skip: Skip): Promise<void> {
  if ((await run("sidekiq", ["--version"])).code !== 0) skip("not run: it needs Debian's ruby-sidekiq");
}

export async function needLaravel(skip: Skip): Promise<void> {
  const probe = await run("php", ["-r", "require 'Illuminate/Queue/autoload.php'; new Redis();"]);
  if (probe.code !== 0) skip("not run: it needs Debian's php-cli, php-redis and php-laravel-framework");
}
