import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import timers from "node:timers/promises";
import { Command } from "commander";
import { expect, vi } from "vitest";
import * as backup from "../../../packages/server/src/cli/backup.ts";
import * as copy from "../../../packages/server/src/cli/copy.ts";
import * as exporting from "../../../packages/server/src/cli/export.ts";
import * as importing from "../../../packages/server/src/cli/import.ts";
import { newDirectory } from "../directory.ts";
import { injectFileFaults } from "./files.ts";
import { FaultyNetwork } from "./network.ts";
import { FaultPlan, nameOf, replace, sample } from "./plan.ts";

const HANG_MS = 60_000;
/** The commands' pauses, such as those before retries, are this many times shorter. Their timeouts are unchanged. */
const SPEEDUP = 50;

export interface Result {
  readonly code: number;
  readonly stderr: string;
}

export interface Scenario {
  readonly args: readonly string[];
  readonly stdin?: string;
  /** Fails only the calls whose description matches. */
  readonly calls?: RegExp;
  /** The faults whose name matches have found a bug, and are injected even if they are not drawn. */
  readonly always?: RegExp;
  /** A run takes about this many times as long as a usual one, so fewer faults are drawn. */
  readonly cost?: number;
  /** The exit code without a fault. The default is 0. */
  readonly code?: number;
  /** Restores the initial state before each run. */
  prepare?(): Promise<void> | void;
  /** Runs beside the command. */
  meanwhile?(isRunning: () => boolean): Promise<void>;
  /** Throws if the state does not suit the exit code. */
  check(result: Result): Promise<void> | void;
}

/** Runs the real subcommands in this process, with at most one failing I/O call in each run. */
export class FaultRunner {
  /** Only calls on files in this directory fail. It is also the commands' TMPDIR. */
  readonly directory: string = fs.realpathSync(newDirectory());
  readonly stdout: string = join(this.directory, "stdout");
  readonly network: FaultyNetwork = new FaultyNetwork();
  readonly #faultsMax: number;

  /** `faultsMax` is the number of faults that are drawn for each scenario. */
  constructor(faultsMax: number) {
    this.#faultsMax = faultsMax;
  }

  async succeed(...args: string[]): Promise<Result> {
    const result = await this.run({ args });
    expect(result.code, result.stderr).toBe(0);
    return result;
  }

  /** Runs the scenario without a fault, and then once with each selected fault. */
  async failEachCall(scenario: Scenario): Promise<void> {
    const attempt = async (plan: FaultPlan): Promise<Result> => {
      await scenario.prepare?.();
      const result = await this.run(scenario, plan);
      expect(result.stderr, "a stack trace instead of a message").not.toMatch(/\n +at /);
      await scenario.check(result);
      return result;
    };
    const clean = new FaultPlan();
    const { code, stderr } = await attempt(clean);
    expect(code, stderr).toBe(scenario.code ?? 0);
    const offered = clean.offered.filter(({ call }) => scenario.calls?.test(call) ?? true);
    const always = offered.filter((fault) => scenario.always?.test(nameOf(fault)));
    const faults = [...new Set([...always, ...sample(offered, Math.ceil(this.#faultsMax / (scenario.cost ?? 1)))])];
    const problems: string[] = [];
    let injected = 0;
    for (const fault of faults) {
      const plan = new FaultPlan(fault);
      await attempt(plan).catch(({ message }: Error) => {
        problems.push(`${nameOf(fault)}: ${message}`);
      });
      if (plan.isInjected) injected += 1;
    }
    expect(problems).toEqual([]);
    // Periodic requests do not occur equally often in each run.
    expect(injected).toBeGreaterThanOrEqual(Math.max(1, faults.length / 2));
  }

  async run(scenario: Omit<Scenario, "check">, plan: FaultPlan = new FaultPlan()): Promise<Result> {
    const program = new Command("sherd").exitOverride();
    for (const subcommand of [backup, copy, exporting, importing]) subcommand.register(program);
    let [stderr, isRunning] = ["", true];
    const undo = this.#inject(plan, scenario.stdin);
    undo.push(replace(process.stderr, "write", () => (text) => (stderr += String(text))));
    try {
      const ended = new Promise<unknown>((resolve, reject) => {
        const timer = setTimeout(() => reject(new Error(`it hangs: ${stderr}`)), HANG_MS);
        undo.push(() => clearTimeout(timer));
        // `main.ts` exits on this event.
        process.stdout.on("error", () => (stderr += "Standard output cannot be written.\n"));
        program.parseAsync(scenario.args, { from: "user" }).then(resolve, reject);
      }).finally(() => (isRunning = false));
      await Promise.all([ended, scenario.meanwhile?.(() => isRunning)]);
      await vi.waitFor(() => expect(this.network.openConnections, "open connections").toBe(0), {
        interval: 5,
        timeout: HANG_MS,
      });
      return { code: process.stdout.errored ? 2 : Number(process.exitCode), stderr };
    } finally {
      process.exitCode = undefined;
      for (const step of undo) step();
      syncBuiltinESMExports();
    }
  }

  #inject(plan: FaultPlan, stdin: string | undefined): (() => void)[] {
    const fd = fs.openSync(this.stdout, "w");
    vi.stubEnv("TMPDIR", this.directory);
    const undo = [
      ...injectFileFaults(plan, this.directory, [fd]),
      ...this.network.inject(plan),
      replace(
        timers,
        "setTimeout",
        (sleep) =>
          (ms, ...rest) =>
            sleep(Number(ms) / SPEEDUP, ...rest),
      ),
      replaceStream("stdout", () => redirectedOutput(fd)),
      () => void vi.unstubAllEnvs(),
      () => fs.closeSync(fd),
    ];
    if (stdin !== undefined) undo.push(replaceStream("stdin", () => Readable.from(bytesOf(stdin))));
    syncBuiltinESMExports();
    return undo;
  }
}

function replaceStream(name: "stdin" | "stdout", create: () => object): () => void {
  const original = Object.getOwnPropertyDescriptor(process, name) as PropertyDescriptor;
  let stream: object | undefined;
  Object.defineProperty(process, name, { configurable: true, get: () => (stream ??= create()) });
  return () => void Object.defineProperty(process, name, original);
}

/** Like Node's standard output when it is a file, this stream writes synchronously and ignores a short write. */
function redirectedOutput(fd: number): Writable {
  const write = (bytes: Buffer, _: unknown, done: (error?: Error) => void): void => {
    try {
      fs.writeSync(fd, bytes);
    } catch (error) {
      return done(error as Error);
    }
    done();
  };
  return Object.assign(new Writable({ write }), { fd });
}

/** The file is opened at the first read, so that an error has a reader. */
async function* bytesOf(path: string): AsyncGenerator<Buffer> {
  yield* fs.createReadStream(path);
}
