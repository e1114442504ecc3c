import { spawn } from "node:child_process";

const INSTALL_MS = 240_000;

export interface Run {
  readonly code: number | null;
  /** The combined standard output and standard error. */
  readonly output: string;
}

/** Runs a program until it exits. The program is terminated after `timeoutMs`, which is four minutes by default. */
export function run(
  program: string,
  args: readonly string[],
  options: { readonly env?: Record<string, string>; readonly cwd?: string; readonly timeoutMs?: number } = {},
): Promise<Run> {
  return new Promise((resolve) => {
    const child = spawn(program, args, {
      env: { ...process.env, ...options.env },
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      stdio: ["ignore", "pipe", "pipe"],
      timeout: options.timeoutMs ?? INSTALL_MS,
    });
    let output = "";
    const gather = (chunk: Buffer): void => void (output += chunk.toString());
    child.stdout.on("data", gather);
    child.stderr.on("data", gather);
    child.on("error", (error) => resolve({ code: null, output: error.message }));
    child.on("close", (code) => resolve({ code, output }));
  });
}

/** Returns a reason to skip the test if Python or its venv module is unavailable. */
export async function pythonMissing(): Promise<string | undefined> {
  const python = await run("python3", ["-c", "import sys, venv, ensurepip; assert sys.version_info >= (3, 10)"]);
  return python.code === 0
    ? undefined
    : `python3 (3.10 or newer) with venv: ${python.output.trim().split("\n").at(-1)}`;
}

/** Matches pip's output when PyPI is unreachable. Any other failure of pip must fail the test. */
export const NO_PYPI: RegExp = /ConnectionError|Temporary failure in name resolution/;

/** Returns a reason to skip the test if Go is unavailable. */
export async function goMissing(): Promise<string | undefined> {
  const go = await run("go", ["version"]);
  return go.code === 0 ? undefined : `go: ${go.output.trim()}`;
}

/** Matches Go's output when modules cannot be downloaded. */
export const NO_MODULES: RegExp = /dial tcp|no such host|connection refused|toolchain not available|403 Forbidden/;

/** Matches npm's output when the registry is unreachable. Any other failure of npm must fail the test. */
export const NO_REGISTRY: RegExp = /ENOTFOUND|ECONNREFUSED|EAI_AGAIN|ENETUNREACH/;

/** Matches Maven's output when Maven Central is unreachable. Any other failure of Maven must fail the test. */
export const NO_MAVEN_CENTRAL: RegExp =
  /Unknown host|failure in name resolution|Connection refused|Network is unreachable/;

/** Matches Bundler's output when RubyGems is unreachable. Any other failure of Bundler must fail the test. */
export const NO_RUBYGEMS: RegExp = /Could not reach host|Could not fetch specs from/;
