import { createRequire } from "node:module";
import { env } from "node:process";
import { Worker, type WorkerOptions } from "node:worker_threads";

/**
 * The worker options that callers may set. `startThread` controls those that a worker would inherit from the process.
 */
export type ThreadOptions = Omit<WorkerOptions, "argv" | "env" | "eval" | "execArgv">;

const COMPILED = new URL("../../dist/", import.meta.url).href;
const BUNDLED = new URL("../../program/", import.meta.url).href;

/** Maps a module to its bundled version, which starts faster. Bundled code names a module as if it were in `program`. */
function bundledVersionOf(file: URL): URL {
  const base = [COMPILED, BUNDLED].find((folder) => file.href.startsWith(folder));
  if (base === undefined) return file;
  const { folder } = createRequire(import.meta.url)("../../bin/build.cjs") as { folder(): "dist" | "program" };
  if (base === COMPILED && folder() === "dist") return file;
  return new URL(file.href.slice(base.length).replace(/\.js$/, ".cjs"), BUNDLED);
}

/**
 * Starts one of sherd's worker threads. All threads must be started here, because a worker by default inherits the
 * program's flags (`process.execArgv` and `NODE_OPTIONS`). Those flags are meant for the program's main module:
 * `--input-type` rejects any file, and `--import`, `--require` and `--loader` would run the program's code, or its test
 * runner's, a second time. V8 and process-wide flags apply to all threads regardless.
 *
 * `file` is a compiled module: `new URL("worker.js", import.meta.url)`.
 */
export function startThread(file: URL, options: ThreadOptions): Worker {
  const { NODE_OPTIONS: _, ...environment } = env;
  return new Worker(bundledVersionOf(file), { ...options, execArgv: [], env: environment });
}
