import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { pauseTable } from "./availability/index.ts";
import { BUG_STEPS, bugByName, bugs, findBug, goalOfBug } from "./bugs/index.ts";
import { ENGINE_KINDS } from "./engine/index.ts";
import { commandOf, optionsOf, outcomeOf, STEPS } from "./job.ts";
import { type Job, type Outcome, runJobs } from "./jobs.ts";
import { minimize } from "./minimize.ts";
import { PROFILES, profileInTurn, profileOf } from "./profiles.ts";
import { goalOfRegression, regressionByName, regressions } from "./regressions/runs.ts";
import { failureReport, lineOf, Summary } from "./report.ts";
import { runSeed } from "./run.ts";
import { type Goal, HIT_RATE_MIN, measureHitRate, search } from "./seeds/index.ts";

/** The interval between progress lines with `--minutes`. */
const PROGRESS_MS = 10_000;
const HIT_RATE_SEEDS = 12;
const SEEDS_WITHOUT_PAUSES_MAX = 10;

const USAGE = `Usage: npm run sim -- [options]

Runs a simulated cluster with injected faults and checks its invariants. The seed determines the run.

Options:
  --seed N          The first seed (default: 1; with --minutes or --hit-rate, the current time).
  --seeds N         Run N consecutive seeds (default: 1; with --hit-rate, ${HIT_RATE_SEEDS}).
  --minutes N       Run consecutive seeds for N minutes.
  --min-faults N    Run consecutive seeds until the pauses of at least N faults have been measured.
  --publish         With --min-faults, store the table of pauses for the manual.
  --twice           Run each seed twice and check that the traces are identical.
  --min-judged N    Fail a series if less than N % of the probed time had no excuse for a wait.
  --workers N       The number of worker processes for several runs (default: one per core).
  --profile NAME    The profile (default: the bug's, or "default" for a single run; of several seeds, half get "everything").
                    With "each", several seeds get all profiles in turn.
  --steps N         The number of commands that clients send before the faults stop (default: ${STEPS}; with --bug, ${BUG_STEPS}).
  --nodes N         The number of nodes (default: 3, unless the profile draws it).
  --shards N        The number of shards (default: 2, unless the profile draws it).
  --age old|new     Whether counters and clocks start just below their limits (default: chosen by the seed).
  --engine NAME     The storage engine, ${ENGINE_KINDS.join(" or ")} (default: chosen by the seed).
  --faults N,N,...  Inject only the faults with these ordinals, or "none".
  --minimize        Shrink a failing run to the fewest faults that cause the same violation.
  --bug NAME        Inject a deliberate bug. "all" searches for a seed that finds each bug.
  --without-bug     With --bug NAME, use the options of the bug's runs, but do not inject it.
  --regression NAME Use the options of a regression run.
  --search GOALS    Search for a seed that reaches each goal, from --seed or from the seed of the last release.
                    GOALS is "all", "bugs", "regressions", or their names separated by commas.
  --hit-rate GOALS  Count the seeds that reach each goal, and fail if they are fewer than ${HIT_RATE_MIN * 100} %.
  --verbose         Print every event of a single run.
  --help            Print this text.

Profiles:
${Object.entries(PROFILES)
  .map(([name, { what }]) => `  ${name.padEnd(16)}  ${what}`)
  .join("\n")}

Bugs: ${bugs.map(({ name }) => name).join(", ")}

Regression runs: ${regressions.map(({ name }) => name).join(", ")}`;

const readOptions = () =>
  parseArgs({
    options: {
      help: { type: "boolean", default: false },
      seed: { type: "string" },
      seeds: { type: "string" },
      steps: { type: "string" },
      nodes: { type: "string" },
      shards: { type: "string" },
      profile: { type: "string" },
      age: { type: "string" },
      engine: { type: "string" },
      minutes: { type: "string" },
      "min-faults": { type: "string" },
      "min-judged": { type: "string" },
      publish: { type: "boolean", default: false },
      workers: { type: "string" },
      twice: { type: "boolean", default: false },
      faults: { type: "string" },
      minimize: { type: "boolean", default: false },
      bug: { type: "string" },
      "without-bug": { type: "boolean", default: false },
      regression: { type: "string" },
      search: { type: "string" },
      "hit-rate": { type: "string" },
      verbose: { type: "boolean", default: false },
    },
  }).values;

let values: ReturnType<typeof readOptions>;
process.exitCode = await main();

async function main(): Promise<number> {
  let job: Job;
  try {
    values = readOptions();
    job = readJob();
  } catch (error) {
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    console.error(`${error.message}\n\n${USAGE}`);
    return 2;
  }
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  if (values.search !== undefined) return checkGoals(values.search, printSearch);
  if (values["hit-rate"] !== undefined) return checkGoals(values["hit-rate"], printHitRate);
  if (values.bug === "all") return allBugs();
  if (values.minutes !== undefined) return series(job, minutesOf(values.minutes));
  if (values["min-faults"] !== undefined) return series(job, faultsOf(values["min-faults"]));
  const seeds = count(values.seeds ?? "1", "seeds");
  return seeds > 1 || values.twice ? series(job, seeds) : one(job);
}

/** Runs one seed in this process and prints its full result. */
function one(job: Job): number {
  const print = values.verbose ? { print: (line: string): void => console.log(line) } : {};
  const result = runSeed({ ...optionsOf(job), ...print });
  const outcome = outcomeOf(job, result);
  console.log(lineOf(outcome));
  if (outcome.failure !== undefined) {
    if (values.minimize) {
      const least = minimize(job, result, (line) => console.error(line));
      console.error(`\n${failureReport(least.result, commandOf(least.job))}`);
    } else {
      console.error(`\n${outcome.failure.report}`);
    }
    return 1;
  }
  const summary = new Summary();
  summary.add(outcome);
  summary.print();
  return summary.exitCode;
}

/** Prints a Markdown table of the seed that finds each deliberate bug, the time taken and the violated invariant. */
function allBugs(): number {
  console.log("| bug | profile | seed | seconds | violated invariant |\n|---|---|---|---|---|");
  let missed = 0;
  for (const bug of bugs) {
    const started = performance.now();
    const { result: found, failure } = findBug(bug);
    const seconds = ((performance.now() - started) / 1000).toFixed(0);
    if (failure !== undefined) missed += 1;
    const by =
      failure !== undefined
        ? `| ${seconds} | ${failure}`
        : `${found.seed} | ${seconds} | ${found.violation?.invariant}`;
    console.log(`| ${bug.what} (\`${bug.name}\`) | ${bug.profile} | ${by} |`);
  }
  return missed === 0 ? 0 : 1;
}

function printSearch(goal: Goal): boolean {
  const { result, failure } = search(goal, values.seed === undefined ? undefined : BigInt(values.seed));
  console.log(`${goal.name}: ${failure === undefined ? `seed ${result.seed}` : `FAILED, ${failure}`}`);
  return failure === undefined;
}

function printHitRate(goal: Goal): boolean {
  const first = BigInt(values.seed ?? Date.now());
  const seeds = Number(values.seeds ?? HIT_RATE_SEEDS);
  const before = process.cpuUsage();
  const { hits, misses, failure } = measureHitRate(goal, first, seeds);
  if (failure !== undefined) {
    console.log(`${goal.name}: FAILED, ${failure}`);
    return false;
  }
  const { user, system } = process.cpuUsage(before);
  const cost = `${((user + system) / 1e6 / seeds).toFixed(1)} s of CPU time each`;
  const isFrequent = hits.length >= seeds * HIT_RATE_MIN;
  console.log(`${goal.name}: ${isFrequent ? "" : "RARE, "}${hits.length} of ${seeds} seeds from ${first}, ${cost}`);
  for (const [miss, times] of misses) console.log(`  ${times} of ${seeds}: ${miss}`);
  return isFrequent;
}

/** Checks every chosen goal, even after a failure, and returns the exit code. */
function checkGoals(choice: string, check: (goal: Goal) => boolean): number {
  const groups = new Map([
    ["regressions", regressions.map(goalOfRegression)],
    ["bugs", bugs.map(goalOfBug)],
  ]);
  const all = [...groups.values()].flat();
  groups.set("all", all);
  for (const goal of all) groups.set(goal.name, [goal]);
  const names = choice.split(",");
  const unknown = names.find((name) => !groups.has(name));
  if (unknown !== undefined) {
    console.error(`Unknown bug or regression run "${unknown}". --help lists them.`);
    return 2;
  }
  const chosen = names.flatMap((name) => groups.get(name) ?? []);
  return chosen.map(check).includes(false) ? 1 : 0;
}

/** Tells whether a series has run long enough. */
type Until = (summary: Summary) => boolean;

/**
 * Runs seeds in worker processes until their limit is reached, or a run fails. Cycles through the profiles
 * unless the job names a profile or a bug.
 */
async function series(job: Job, limit: number | Until): Promise<number> {
  const first = BigInt(job.seed);
  const summary = new Summary();
  const hashes = new Map<string, string>();
  let failure: string | undefined;
  let given = 0n;
  let again: Job | undefined;
  let progressMs = performance.now();
  const next = (): Job | undefined => {
    if (again !== undefined) {
      const second = again;
      again = undefined;
      return second;
    }
    const over = typeof limit === "number" ? given >= limit : limit(summary);
    if (over) return undefined;
    const named = job.profile === "each" ? profileInTurn(first + given) : job.profile;
    const profile = named ?? (job.bug === undefined ? profileOf(first + given) : undefined);
    const seed = { ...job, profile, seed: String(first + given) };
    given += 1n;
    if (values.twice) again = seed;
    return seed;
  };
  const done = ({ seed }: Job, outcome: Outcome): boolean => {
    const before = hashes.get(seed);
    if (before === undefined) {
      hashes.set(seed, outcome.hash);
      summary.add(outcome);
      if (typeof limit === "number") console.log(lineOf(outcome));
    } else if (before !== outcome.hash) {
      failure ??= `Seed ${seed} is not deterministic: its two runs have the traces ${before} and ${outcome.hash}.`;
    }
    if (outcome.failure !== undefined) failure ??= outcome.failure.report;
    if (typeof limit !== "number" && performance.now() - progressMs > PROGRESS_MS) {
      progressMs = performance.now();
      console.log(summary.line());
    }
    return failure === undefined;
  };
  await runJobs(next, done, { count: values.workers === undefined ? undefined : count(values.workers, "workers") });
  if (failure !== undefined) {
    console.error(`\n${failure}`);
    return 1;
  }
  summary.print();
  const complaint = summary.judgedTooLittle(Number(values["min-judged"] ?? 0));
  if (complaint !== undefined) {
    console.error(`\n${complaint}`);
    return 1;
  }
  if (values.publish) publishPauses(summary);
  return summary.exitCode;
}

/** `npm run bench -- published --render` copies this file into the manual. */
function publishPauses({ pauses, seeds }: Summary): void {
  const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
    version: string;
  };
  const command = `npm run sim -- ${process.argv.slice(2).join(" ")}`;
  const source = `Measured by \`${command}\` with sherd ${version}: ${pauses.length} faults in ${seeds} runs.`;
  writeFileSync(new URL("../../bench/results/pauses.txt", import.meta.url), `${pauseTable(pauses)}\n\n${source}\n`);
}

function readJob(): Job {
  const { bug, regression, profile, faults, seed } = values;
  const engine = ENGINE_KINDS.find((kind) => kind === values.engine);
  if (seed !== undefined && !/^\d{1,19}$/.test(seed))
    throw new RangeError("--seed must be a non-negative integer of at most 19 digits.");
  if (![undefined, "old", "new"].includes(values.age)) throw new RangeError(`Unknown age "${values.age}".`);
  if (values.engine !== undefined && engine === undefined) throw new RangeError(`Unknown engine "${values.engine}".`);
  if (faults !== undefined && !/^(none|\d+(,\d+)*)$/.test(faults)) {
    throw new RangeError('--faults must be a comma-separated list of fault ordinals, or "none".');
  }
  if (values.minutes !== undefined) minutesOf(values.minutes);
  if (values.workers !== undefined) count(values.workers, "workers");
  if (values["min-faults"] !== undefined) faultsOf(values["min-faults"]);
  else if (values.publish) throw new RangeError("--publish needs --min-faults.");
  const several =
    (values.minutes ?? values["min-faults"]) !== undefined || count(values.seeds ?? "1", "seeds") > 1 || values.twice;
  if (profile !== undefined && !(profile in PROFILES) && !(profile === "each" && several))
    throw new RangeError(`Unknown profile "${profile}".`);
  if (values["min-judged"] !== undefined && !(count(values["min-judged"], "min-judged") <= 100 && several))
    throw new RangeError("--min-judged needs several runs, and a percentage of at most 100.");
  if (values.minimize && several)
    throw new RangeError("--minimize needs a single run. Omit --seeds, --minutes, --min-faults and --twice.");
  if (bug !== undefined && bug !== "all" && bugByName(bug) === undefined) {
    throw new RangeError(`Unknown bug "${bug}".`);
  }
  if (values["without-bug"] && (bug ?? "all") === "all") throw new RangeError("--without-bug needs --bug NAME.");
  if (regression !== undefined && regressionByName(regression) === undefined)
    throw new RangeError(`Unknown regression run "${regression}".`);
  if (regression !== undefined && bug !== undefined) throw new RangeError("Give either --bug or --regression.");
  return {
    // `--minutes` starts from the current time, so that each invocation tries new seeds.
    seed: String(BigInt(seed ?? (values.minutes === undefined ? 1 : Date.now()))),
    steps: count(values.steps ?? String(bug === undefined ? STEPS : BUG_STEPS), "steps"),
    nodes: values.nodes === undefined ? undefined : count(values.nodes, "nodes"),
    shards: values.shards === undefined ? undefined : count(values.shards, "shards"),
    profile,
    engine,
    isOld: values.age === undefined ? undefined : values.age === "old",
    bug,
    withoutBug: values["without-bug"],
    regression,
    onlyFaults: faults === undefined ? undefined : faults === "none" ? [] : faults.split(",").map(Number),
  };
}

function minutesOf(text: string): Until {
  const minutes = Number(text);
  if (!(minutes > 0)) throw new RangeError("--minutes must be a positive number.");
  const untilMs = performance.now() + minutes * 60_000;
  return () => performance.now() >= untilMs;
}

function faultsOf(text: string): Until {
  const faults = count(text, "min-faults");
  // A profile without a probe or without faults would never get there.
  return ({ pauses, seeds }) => pauses.length >= faults || (seeds >= SEEDS_WITHOUT_PAUSES_MAX && pauses.length === 0);
}

function count(text: string, option: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 1) throw new RangeError(`--${option} must be a positive integer.`);
  return number;
}
