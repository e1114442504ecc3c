import type { CoverageProbe } from "sherd/core/base";
import { bugByName, bugs, controlOf, goalOfBug } from "../bugs/index.ts";
import { commandOf, runJob, STEPS } from "../job.ts";
import type { Job } from "../jobs.ts";
import { PROFILES, profileOf } from "../profiles.ts";
import { goalOfRegression, regressionByName, regressions } from "../regressions/runs.ts";
import { lineOf } from "../report.ts";
import { search } from "../seeds/index.ts";
import { probesOf } from "./probes.ts";

export interface Verdict {
  /** The reason in one line, if the check failed. */
  readonly failure: string | undefined;
  readonly report: string;
  /** The coverage probes that were reached without a deliberate bug. */
  readonly probes: readonly CoverageProbe[];
  /** The seed with which a search has reached its goal. */
  readonly foundSeed?: number;
}

export const BUG_NAMES: readonly string[] = bugs.map(({ name }) => name);
export const REGRESSION_NAMES: readonly string[] = regressions.map(({ name }) => name);
const UNDECIDED = "a history is too complex to check";
/** Seeds come in blocks, so that each profile meets each cluster size whatever the number of profiles is. */
const BLOCK_SEEDS = 25;
const BLOCKS_PER_LARGE_CLUSTER = 10;

function jobOf(seed: number): Job {
  const profile = profileOf(BigInt(seed));
  const isLarge =
    PROFILES[profile]?.drawsCluster !== true && Math.floor(seed / BLOCK_SEEDS) % BLOCKS_PER_LARGE_CLUSTER === 0;
  return {
    seed: String(seed),
    ...(isLarge ? { nodes: 5, steps: STEPS / 3 } : { nodes: undefined, steps: STEPS }),
    shards: undefined,
    profile,
    engine: undefined,
    bug: undefined,
    onlyFaults: undefined,
  };
}

/** Returns the command line that repeats the run of `checkSeed`. */
export const commandOfSeed = (seed: number): string => commandOf(jobOf(seed));

/** Runs a seed with its profile. Unless that draws its cluster, one seed in ten has five nodes. */
export function checkSeed(seed: number): Verdict {
  const outcome = runJob(jobOf(seed));
  const { failure, undecided } = outcome;
  const probes = probesOf(outcome.coverage);
  if (failure !== undefined) return { failure: failure.invariant, report: failure.report, probes };
  return { failure: undecided > 0 ? UNDECIDED : undefined, report: lineOf(outcome), probes };
}

/** Checks that the simulator finds a deliberate bug, and that the same run passes without the bug. */
export function checkBug(name: string, firstSeed?: number): Verdict {
  const bug = bugByName(name);
  if (bug === undefined) throw new RangeError(`Unknown bug "${name}".`);
  const { result: found, failure } = search(goalOfBug(bug), firstSeed);
  if (failure !== undefined) return { failure: failure.split("\n")[0], report: `${name}: ${failure}`, probes: [] };
  const probes = probesOf(controlOf(bug, found.seed).coverage.entries());
  return {
    failure: undefined,
    report: `${name}: seed ${found.seed}: ${found.violation?.invariant}`,
    probes,
    foundSeed: Number(found.seed),
  };
}

/** Checks that a regression run reaches its case and passes. Such runs reach the probes that random seeds rarely do. */
export function checkRegression(name: string, firstSeed?: number): Verdict {
  const regression = regressionByName(name);
  if (regression === undefined) throw new RangeError(`Unknown regression run "${name}".`);
  const { result, failure } = search(goalOfRegression(regression), firstSeed);
  if (failure !== undefined) return { failure: failure.split("\n")[0], report: `${name}: ${failure}`, probes: [] };
  return {
    failure: undefined,
    report: `${name}: seed ${result.seed}`,
    probes: probesOf(result.coverage.entries()),
    foundSeed: Number(result.seed),
  };
}
