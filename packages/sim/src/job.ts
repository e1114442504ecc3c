import { bugByName, hooksOf, settingOf, withoutBug } from "./bugs/index.ts";
import type { Job, Outcome } from "./jobs.ts";
import { optionsOfRegression, regressionByName } from "./regressions/runs.ts";
import { failureReport } from "./report.ts";
import { type RunOptions, type RunResult, runSeed } from "./run.ts";

/** The default number of commands that clients send before the faults stop. */
export const STEPS = 1_500;

export function optionsOf(job: Job): RunOptions {
  const bug = job.bug === undefined ? undefined : bugByName(job.bug);
  const regression = job.regression === undefined ? undefined : regressionByName(job.regression);
  return {
    seed: BigInt(job.seed),
    steps: job.steps,
    ...(bug && { ...settingOf(bug), sabotage: hooksOf(job.withoutBug === true ? withoutBug(bug) : bug) }),
    ...(job.nodes !== undefined && { nodes: job.nodes }),
    ...(job.shards !== undefined && { shards: job.shards }),
    ...(job.profile !== undefined && { profile: job.profile }),
    ...(job.engine !== undefined && { engine: job.engine }),
    ...(job.isOld !== undefined && { isOld: job.isOld }),
    ...(regression && optionsOfRegression(regression, BigInt(job.seed))),
    ...(job.onlyFaults === undefined ? {} : { onlyFaults: new Set(job.onlyFaults) }),
  };
}

/** Returns the command line that reproduces the job. */
export function commandOf(job: Job): string {
  const argv = ["npm run sim -- --seed", job.seed, "--steps", job.steps];
  if (job.nodes !== undefined) argv.push("--nodes", job.nodes);
  if (job.shards !== undefined) argv.push("--shards", job.shards);
  if (job.profile !== undefined) argv.push("--profile", job.profile);
  if (job.engine !== undefined) argv.push("--engine", job.engine);
  if (job.isOld !== undefined) argv.push("--age", job.isOld ? "old" : "new");
  if (job.bug !== undefined) argv.push("--bug", job.bug);
  if (job.withoutBug === true) argv.push("--without-bug");
  if (job.regression !== undefined) argv.push("--regression", job.regression);
  if (job.onlyFaults !== undefined) argv.push("--faults", job.onlyFaults.length === 0 ? "none" : job.onlyFaults.join());
  return argv.join(" ");
}

export function outcomeOf(job: Job, result: RunResult): Outcome {
  const { hash, virtualMs, operations, undecided, coverage, pauses, violation } = result;
  return {
    seed: job.seed,
    hash,
    virtualMs,
    operations,
    undecided,
    coverage: coverage.entries(),
    pauses,
    failure:
      violation === undefined
        ? undefined
        : { invariant: violation.invariant, report: failureReport(result, commandOf(job)) },
  };
}

export const runJob = (job: Job): Outcome => outcomeOf(job, runSeed(optionsOf(job)));
