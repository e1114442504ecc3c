import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve as resolvePath } from "node:path";
import { fileURLToPath } from "node:url";
import { isTestVariable } from "./test-variables.ts";

/** A node with a supervisor's channel cannot restart itself with the allocator's settings, so it gets them as from `sherd start`. */
function environmentOf(cli: string): NodeJS.ProcessEnv {
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !isTestVariable(name)));
  const file = resolvePath(dirname(cli), "allocator.cjs");
  if (!existsSync(file)) return inherited;
  const { ALLOCATOR_SETTINGS } = createRequire(file)(file) as { readonly ALLOCATOR_SETTINGS: NodeJS.ProcessEnv };
  return { ...ALLOCATOR_SETTINGS, ...inherited };
}

/** The built executable that users run. The relative path is the same from the sources and from the build. */
export const SHERD_CLI: string = fileURLToPath(new URL("../../server/bin/sherd.cjs", import.meta.url));

export interface ExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/**
 * A `sherd` child process. A supervised node exits when its IPC channel closes, so it does not outlive this process.
 */
export class SherdProcess {
  readonly #child: ChildProcess;
  /** The combined standard output and standard error. */
  output = "";
  stdout = "";
  readonly exited: Promise<ExitStatus>;
  /** Resolves when the node reports that it is ready. Rejects with the output if the process exits before that. */
  readonly ready: Promise<void>;

  /**
   * `runner` is a wrapper command that execs the given program, such as `nsenter`. `cli` selects the `sherd`
   * executable, for example that of another version.
   */
  constructor(args: readonly string[], runner: readonly string[] = [], cli: string = SHERD_CLI) {
    const [program, ...rest] = [...runner, process.execPath, cli, ...args] as [string, ...string[]];
    this.#child = spawn(program, rest, { stdio: ["ignore", "pipe", "pipe", "ipc"], env: environmentOf(cli) });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
        if (stream === this.#child.stdout) this.stdout += text;
      });
    }
    this.exited = new Promise((resolve) => this.#child.on("close", (code, signal) => resolve({ code, signal })));
    this.ready = new Promise((resolve, reject) => {
      this.#child.on("message", (message: { kind: string }) => {
        if (message.kind === "ready") resolve();
      });
      void this.exited.then(({ code, signal }) =>
        reject(new Error(`sherd ${args.join(" ")} ended (${signal ?? code}) before it was ready:\n${this.output}`)),
      );
    });
    // Not every caller awaits `ready`, so prevent an unhandled rejection.
    this.ready.catch(() => {});
  }

  get pid(): number {
    return this.#child.pid as number;
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Sends a signal, and resolves when the process has exited. */
  signal(signal: NodeJS.Signals): Promise<ExitStatus> {
    if (this.running) this.#child.kill(signal);
    return this.exited;
  }
}

/** Runs a `sherd` subcommand, and resolves when it has exited. */
export async function sherd(...args: readonly string[]): Promise<{ code: number | null; output: string }> {
  const child = new SherdProcess(args);
  const { code } = await child.exited;
  return { code, output: child.output };
}

/** Lets the nodes in `data` form the cluster of a file that `sherd plan` has printed. */
export async function permit(clusterFile: string, data: string): Promise<void> {
  const { code, output } = await sherd("permit", "--cluster", clusterFile, "--data", data);
  if (code !== 0) throw new Error(`sherd permit has failed: ${output}`);
}

/** Returns the cluster file that `sherd plan` prints, without its notes on standard error. */
export async function printedPlan(...flags: readonly string[]): Promise<string> {
  const child = new SherdProcess(["plan", ...flags]);
  const { code } = await child.exited;
  if (code !== 0) throw new Error(`sherd plan has failed: ${child.output}`);
  return child.stdout;
}
