import { type ChildProcess, fork } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import type { Pause } from "./availability/index.ts";
import type { EngineKind } from "./engine/index.ts";
import { V8_FLAGS } from "./v8-flags.ts";

/** A request to a worker: one seed with its command-line options. It must be serializable as JSON. */
export interface Job {
  readonly seed: string;
  readonly steps: number;
  readonly nodes: number | undefined;
  readonly shards: number | undefined;
  readonly profile: string | undefined;
  readonly isOld?: boolean | undefined;
  readonly engine: EngineKind | undefined;
  readonly bug: string | undefined;
  /** The run has the options of `bug`, but not the bug itself. */
  readonly withoutBug?: boolean;
  /** The name of a regression run, whose own options replace those of the job. */
  readonly regression?: string | undefined;
  readonly onlyFaults: readonly number[] | undefined;
}

/** A worker's result for one job. */
export interface Outcome {
  readonly seed: string;
  readonly hash: string;
  readonly virtualMs: number;
  readonly operations: number;
  readonly undecided: number;
  readonly coverage: readonly (readonly [what: string, count: number])[];
  readonly pauses: readonly Pause[];
  /** The violated invariant and the report to print, if the run failed. */
  readonly failure: { readonly invariant: string; readonly report: string } | undefined;
}

export interface Workers {
  /** The maximum number of concurrent workers. Defaults to the number of cores. */
  readonly count?: number | undefined;
  /** The path of the script that each worker runs. */
  readonly program?: string;
}

const WORKER = fileURLToPath(new URL("worker.js", import.meta.url));

/**
 * Runs jobs in parallel. Workers are processes because the Raft core's memory and the coverage probes are global to a
 * process.
 *
 * `next` supplies jobs until it returns undefined. `done` receives each outcome and may return false to stop the
 * series. The promise rejects if a worker exits unexpectedly. No worker outlives the promise.
 */
export async function runJobs(
  next: () => Job | undefined,
  done: (job: Job, outcome: Outcome) => boolean,
  { count = availableParallelism(), program = WORKER }: Workers = {},
): Promise<void> {
  let ended = false;
  const take = (): Job | undefined => (ended ? undefined : next());
  const ends = await Promise.allSettled(Array.from({ length: count }, () => worker()));
  const failed = ends.find((end) => end.status === "rejected");
  if (failed !== undefined) throw failed.reason;

  async function worker(): Promise<void> {
    let job = take();
    if (job === undefined) return;
    const child = fork(program, { serialization: "json", execArgv: [...V8_FLAGS, ...process.execArgv] });
    try {
      for (; job !== undefined; job = take()) {
        if (!done(job, await ask(child, job))) ended = true;
      }
    } catch (error) {
      ended = true;
      throw error;
    } finally {
      child.kill();
    }
  }
}

async function ask(child: ChildProcess, job: Job): Promise<Outcome> {
  return await new Promise((resolve, reject) => {
    const onExit = (code: number | null): void =>
      reject(new Error(`The worker for seed ${job.seed} exited with code ${code}`));
    child.once("exit", onExit);
    child.once("message", (message) => {
      child.off("exit", onExit);
      resolve(message as Outcome);
    });
    child.send(job);
  });
}
