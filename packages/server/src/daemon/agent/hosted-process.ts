import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, constants, openSync, readFileSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import { type LockHolder, probeLockHolder, usesDirectory } from "../../platform/disk/index.ts";
import type { RunFile } from "../data-directory.ts";
import { dataPaths } from "../identity.ts";
import { WATCH_MS } from "../limits.ts";
import { EXIT_FAILED } from "../supervision.ts";

/** A responsive node accepts a connection within milliseconds. One that takes longer than this may be hung. */
const REPLY_MS_MAX: number = WATCH_MS / 2;

export interface ProcessOptions {
  /** The node's name in messages, such as `demo/node-1`. */
  readonly label: string;
  /** The node's data directory. */
  readonly directory: string;
  /** The file that receives the node's standard error. */
  readonly output: string;
  /** Called at every start, because the node's addresses can change. */
  readonly command: () => readonly [program: string, ...args: string[]];
  readonly environment: () => NodeJS.ProcessEnv;
  readonly print: (line: string) => void;
  /** Code and signal are both null if this agent did not start the process. */
  readonly onExit: (code: number | null, signal: NodeJS.Signals | null) => void;
}

/** The process that serves a data directory: a child of this agent, or any other holder of the directory's lock. */
export class HostedProcess {
  readonly #options: ProcessOptions;
  /** The running child process, if this agent started one. */
  #child: ChildProcess | undefined;
  #holder: LockHolder | undefined;

  constructor(options: ProcessOptions) {
    this.#options = options;
  }

  /** The process id as of the last `poll`, or undefined if there is no process. */
  get pid(): number | undefined {
    return this.#child?.pid ?? this.#holder?.pid;
  }

  /** True if the process's event loop responded to the last `poll`. */
  get responds(): boolean {
    return this.#holder?.responds === true;
  }

  /** The process's `run.json`. Undefined if there is no process, or if it has not written the file yet. */
  get run(): RunFile | undefined {
    let run: RunFile;
    try {
      run = JSON.parse(readFileSync(dataPaths(this.#options.directory).runFile, "utf8")) as RunFile;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
    // The file outlives its process.
    return run.pid === this.#holder?.pid ? run : undefined;
  }

  /**
   * Finds the lock holder. Returns false if the child process changed during the call, which makes the result stale.
   */
  async poll(): Promise<boolean> {
    const child = this.#child;
    const holder = await probeLockHolder(this.#options.directory, REPLY_MS_MAX);
    if (child !== this.#child) return false;
    const before = this.#holder;
    this.#holder = holder;
    if (this.pid === undefined && before !== undefined) this.#options.onExit(null, null);
    return true;
  }

  /** Starts the process. The caller must ensure that there is none. A failure to spawn is reported as EXIT_FAILED. */
  start(): void {
    const { command, output, environment } = this.#options;
    const [program, ...args] = command();
    let child: ChildProcess;
    try {
      // With O_APPEND, the node continues at the new end after the agent has shortened the file.
      const { O_WRONLY, O_CREAT, O_TRUNC, O_APPEND } = constants;
      const file = openSync(output, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0o600);
      try {
        // The node gets its own session, so it receives neither Ctrl-C nor a hangup from the agent's terminal.
        child = spawn(program, args, { detached: true, stdio: ["ignore", "ignore", file], env: environment() });
      } finally {
        closeSync(file);
      }
    } catch (error) {
      this.#failed(error as Error);
      return;
    }
    child.unref();
    this.#child = child;
    child.once("exit", (code, signal) => {
      this.#child = undefined;
      this.#holder = undefined;
      this.#options.onExit(code, signal);
    });
    child.once("error", (error) => {
      // A process that failed to spawn may emit no "exit" event.
      if (child.pid !== undefined) return;
      this.#child = undefined;
      this.#failed(error);
    });
  }

  /** Throws SHERD_PROCESS_STAYS if the process belongs to another container or user. */
  signal(signal: NodeJS.Signals): void {
    if (this.#child !== undefined) {
      this.#child.kill(signal);
      return;
    }
    const pid = this.#holder?.pid;
    if (pid === undefined) return;
    if (!usesDirectory(pid, this.#options.directory)) throw this.stays("belongs to another container or user");
    try {
      process.kill(pid, signal);
    } catch (error) {
      // The process has just exited, which the next poll detects.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  stays(why: string): SherdError {
    return new SherdError("SHERD_PROCESS_STAYS", `Process ${this.pid} of ${this.#options.label} ${why}.`);
  }

  #failed(error: Error): void {
    this.#options.print(`${this.#options.label}: its process cannot be started: ${error.message}`);
    this.#options.onExit(EXIT_FAILED, null);
  }
}
