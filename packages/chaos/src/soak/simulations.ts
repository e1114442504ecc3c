import { type ChildProcess, fork } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { fileURLToPath } from "node:url";
import { V8_FLAGS, type Verdict } from "@sherd/sim/verdicts";
import type { Result, Task } from "./round.ts";

const WORKER = fileURLToPath(new URL("simulation-worker.js", import.meta.url));
/** This limit ends an endless loop. It is generous, because a worker gets only the CPU time that the suites leave. */
const TASK_MS_MAX = 60 * 60_000;

/** A pool of worker processes. They are reused, because a worker's first run spends most of its time in the compiler. */
export class Simulations {
  readonly #idle: ChildProcess[] = [];
  readonly #program: string;
  readonly #priority: number;

  /** A simulation does not depend on real time, so by default it yields to the tests that do. */
  constructor(program: string = WORKER, priority: number = constants.priority.PRIORITY_LOW) {
    this.#priority = priority;
    this.#program = program;
  }

  /** Runs a simulation, and writes its report to the file `log`. The task fails if its worker dies. */
  async run(task: Task, log: string, firstSeed?: number): Promise<Result> {
    const worker = this.#idle.pop() ?? this.#start();
    const timer = setTimeout(() => worker.kill("SIGKILL"), TASK_MS_MAX);
    const { failure, report, probes, foundSeed } = await new Promise<Verdict>((resolve) => {
      const onExit = (code: number | null, signal: string | null): void => {
        const reason = worker.killed ? "the run did not end" : `the worker exited with ${signal ?? code}`;
        resolve({ failure: reason, report: reason, probes: [] });
      };
      worker.once("exit", onExit);
      worker.once("message", (verdict) => {
        worker.off("exit", onExit);
        this.#idle.push(worker);
        resolve(verdict as Verdict);
      });
      worker.send({ ...task, firstSeed });
    });
    clearTimeout(timer);
    writeFileSync(log, `${report}\n`);
    return { status: failure === undefined ? "passed" : "failed", reason: failure ?? "", probes, foundSeed };
  }

  /** The caller must wait for its runs first. */
  close(): void {
    for (const worker of this.#idle.splice(0)) worker.kill();
  }

  #start(): ChildProcess {
    const worker = fork(this.#program, { execArgv: [...V8_FLAGS, ...process.execArgv] });
    if (worker.pid !== undefined) setPriority(worker.pid, this.#priority);
    return worker;
  }
}
