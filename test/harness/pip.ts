import { join } from "node:path";
import { expect } from "vitest";
import { newDirectory } from "./directory.ts";
import { NO_PYPI, pythonMissing, run } from "./external-programs.ts";

/** Installs the packages of a requirements file for the current test, and returns the interpreter that has them. */
export async function pythonWith(requirements: string, skip: (why: string) => void): Promise<string> {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = newDirectory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: they cannot be had from PyPI here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  return join(venv, "bin", "python");
}
