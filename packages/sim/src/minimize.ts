import { commandOf, optionsOf } from "./job.ts";
import type { Job } from "./jobs.ts";
import { type RunResult, runSeed } from "./run.ts";

/** The maximum number of runs in one search. */
const RUNS_MAX = 200;

/**
 * Shrinks the faults of a failing run by delta debugging (ddmin): ever smaller subsets are removed as long as the run
 * still violates the same invariant. Faults are independent of each other, so the remaining ones are injected
 * unchanged.
 */
export function minimize(job: Job, failed: RunResult, log: (line: string) => void): { job: Job; result: RunResult } {
  let best = { job: { ...job, onlyFaults: failed.faults.map(({ ordinal }) => ordinal) }, result: failed };
  // The run from which `best` was derived. Its job may list more faults, which had no effect.
  let tried: { job: Job; result: RunResult } = { job, result: failed };
  let parts = 2;
  for (let runs = 0; runs < RUNS_MAX && best.job.onlyFaults.length > 0; ) {
    const kept = best.job.onlyFaults;
    const size = Math.ceil(kept.length / parts);
    let smaller: typeof best | undefined;
    for (let from = 0; from < kept.length && smaller === undefined && runs < RUNS_MAX; from += size) {
      const candidate = { ...job, onlyFaults: kept.toSpliced(from, size) };
      const result = runSeed(optionsOf(candidate));
      runs += 1;
      if (result.violation?.invariant !== failed.violation?.invariant) continue;
      tried = { job: candidate, result };
      // Drop the faults that came after the end of the run or had no target. They affected only the trace.
      smaller = { job: { ...candidate, onlyFaults: result.faults.map(({ ordinal }) => ordinal) }, result };
    }
    if (smaller !== undefined) {
      best = smaller;
      parts = Math.max(2, parts - 1);
      log(`${best.job.onlyFaults.length} faults still cause the violation (${runs} runs)`);
    } else if (size === 1) {
      break;
    } else {
      parts = Math.min(kept.length, parts * 2);
    }
  }
  const again = runSeed(optionsOf(best.job));
  const same = again.violation?.invariant === failed.violation?.invariant;
  const least = same ? { job: best.job, result: again } : tried;
  log(`Smallest: ${commandOf(least.job)}`);
  return least;
}
