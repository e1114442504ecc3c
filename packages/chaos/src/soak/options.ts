import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./checkout.ts";
import type { Part } from "./schedule.ts";

const SEEDS = 500;
/** The progress file is rewritten after each task, so a round has to stay small. */
const SEEDS_MAX = 10_000;
const JOBS_MAX = 256;

export const USAGE: string = `Usage: npm run soak -- [options]

Runs one round of all long suites, regression runs and deliberate bugs, and fresh seeds for the simulator and the
property tests. It continues the last round if that is unfinished, and repeats the tasks that have not passed.

Options:
  --minutes N       Start no task after N minutes (default: run until the round ends). 0 only prints the table.
  --seeds N         The number of simulator seeds in a new round (default: ${SEEDS}).
  --only REGEXP     Run only the matching tasks of the last round, such as suite-upgrade, ^seed or ^bug.
  --jobs N          Run N suites and N simulations at a time (default: one per core).
  --directory PATH  The directory for the progress, the logs and the found seeds (default: tmp/soak).
  --release         Use the seeds in .ci/release.json instead of fresh ones. It needs the version of Node given there.
  --part I/N        With --release, run only part I of N, such as 2/8.
  --merge           With --release, run nothing, and report on the parts in the subdirectories of --directory.
  --skip-manual     Leave out the suites that GitHub's runners cannot run, which .ci/release.json lists.
  --help            Print this text.

The exit code is 1 if a task has failed, is flaky or has skipped a test, or if all simulations have run and a
coverage probe was never reached. With --merge, it is also 1 if a task has not run.`;

export interface Options {
  readonly help: boolean;
  readonly minutes: number;
  readonly seeds: number;
  readonly only: RegExp | undefined;
  readonly jobs: number;
  readonly directory: string;
  readonly release: boolean;
  readonly part: Part;
  readonly merge: boolean;
  readonly skipManual: boolean;
}

/** Throws an error with a message for the user if an option is invalid. */
export function readOptions(args: string[]): Options {
  const { values } = parseArgs({
    args,
    options: {
      help: { type: "boolean", default: false },
      minutes: { type: "string", default: "Infinity" },
      seeds: { type: "string" },
      only: { type: "string" },
      jobs: { type: "string", default: String(Math.min(availableParallelism(), JOBS_MAX)) },
      directory: { type: "string", default: join(ROOT, "tmp", "soak") },
      release: { type: "boolean", default: false },
      part: { type: "string" },
      merge: { type: "boolean", default: false },
      "skip-manual": { type: "boolean", default: false },
    },
  });
  const minutes = Number(values.minutes);
  if (values.minutes === "" || !(minutes >= 0))
    throw new RangeError("--minutes must be a number that is not negative.");
  if (values.release && values.seeds !== undefined) throw new RangeError("--seeds must be left out with --release.");
  if (!values.release && (values.merge || values.part !== undefined))
    throw new RangeError(`${values.merge ? "--merge" : "--part"} must be used with --release.`);
  return {
    help: values.help,
    minutes,
    seeds: countOf("seeds", values.seeds ?? String(SEEDS), SEEDS_MAX),
    only: values.only === undefined ? undefined : new RegExp(values.only),
    jobs: countOf("jobs", values.jobs, JOBS_MAX),
    directory: resolve(values.directory),
    release: values.release,
    part: partOf(values.part ?? "1/1"),
    merge: values.merge,
    skipManual: values["skip-manual"],
  };
}

function partOf(text: string): Part {
  const [, number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (number >= 1 && number <= count) return { number, count };
  throw new RangeError("--part must be I/N with I from 1 to N, such as 2/8.");
}

function countOf(option: string, text: string, max: number): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= max) return count;
  throw new RangeError(`--${option} must be an integer from 1 to ${max}.`);
}
