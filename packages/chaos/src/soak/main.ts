// npm run soak: see `USAGE`. Progress goes to the standard error, and the final table to the standard output.

import { randomInt } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { BUG_NAMES, REGRESSION_NAMES, SeedCache } from "@sherd/sim/verdicts";
import { currentRevision, longSuites } from "./checkout.ts";
import { type Options, readOptions, USAGE } from "./options.ts";
import { loadParts, type Release, readRelease, releaseRound } from "./release.ts";
import { hasProblem, missedProbes, tableOf } from "./report.ts";
import {
  hasPassed,
  hasRun,
  idOf,
  loadRound,
  PROGRESS_FILE,
  planRound,
  type Round,
  roundOf,
  saveRound,
  type Task,
} from "./round.ts";
import { isSimulation, runTasks, tasksOfPart } from "./schedule.ts";
import { Simulations } from "./simulations.ts";
import { runVitest } from "./vitest-run.ts";

/** Fresh seeds lie above those that tests name, and fit the 32 bits of fast-check's seeds. */
const SEED_MIN = 1_000_000;
const SEED_MAX = 2_000_000_000;

process.exitCode = await main();

async function main(): Promise<number> {
  const release = readRelease();
  let options: Options;
  let round: Round;
  try {
    options = readOptions(process.argv.slice(2));
    if (options.help) {
      console.log(USAGE);
      return 0;
    }
    round = chooseRound(options, release);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    return 2;
  }
  const chosen = tasksOfPart(round.tasks, options.part).filter((task) => options.only?.test(idOf(task)) ?? true);
  if (chosen.length === 0) {
    console.error(`No task matches --only and --part.\n\n${USAGE}`);
    return 2;
  }
  const pending = chosen.filter((task) => !hasPassed(task));
  if (!options.merge) await work(round, pending, options);
  console.log(`\n${tableOf(round.tasks, options.skipManual ? release.manualSuites : {})}\n`);
  const revisions = new Set(round.tasks.flatMap(({ attempts }) => attempts.at(-1)?.revision ?? []));
  console.log(`First seed: ${round.firstSeed}. Revisions: ${[...revisions].join(", ")}. Logs: ${options.directory}`);
  const lacksPart = options.merge && !round.tasks.every(hasRun);
  if (lacksPart) console.log("The round is incomplete: a part is missing or has not finished.");
  return lacksPart || round.tasks.some(hasProblem) || missedProbes(round.tasks).length > 0 ? 1 : 0;
}

function chooseRound(options: Options, release: Release): Round {
  const { directory, seeds, only, minutes } = options;
  const suites = longSuites().filter((name) => !(options.skipManual && name in release.manualSuites));
  const catalog = { suites, regressions: REGRESSION_NAMES, bugs: BUG_NAMES };
  if (options.merge) return releaseRound(release, catalog, loadParts(directory));
  const saved = loadRound(join(directory, PROGRESS_FILE));
  if (options.release) {
    if (process.versions.node !== release.node)
      throw new RangeError(`The release's seeds need Node ${release.node}, but this is ${process.versions.node}.`);
    return releaseRound(release, catalog, saved === undefined ? [] : [saved]);
  }
  if (saved !== undefined && (only !== undefined || minutes === 0)) return roundOf(saved, catalog, saved.tasks);
  return planRound(saved, catalog, { firstSeed: randomInt(SEED_MIN, SEED_MAX), seeds });
}

async function work(round: Round, tasks: readonly Task[], { directory, jobs, minutes }: Options): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const revision = currentRevision();
  const simulations = new Simulations();
  const cache = new SeedCache(join(directory, "seeds.generated.json"), [...REGRESSION_NAMES, ...BUG_NAMES]);
  const untilMs = performance.now() + minutes * 60_000;
  let finished = 0;
  const run = async (task: Task): Promise<void> => {
    const log = join(directory, `${idOf(task)}.${task.attempts.length + 1}.log`);
    const startedMs = performance.now();
    const firstSeed = isSimulation(task) ? cache.get(task.name) : undefined;
    const result = await (isSimulation(task) ? simulations.run(task, log, firstSeed) : runVitest(task, log));
    const seconds = Math.round((performance.now() - startedMs) / 1_000);
    if (result.foundSeed !== undefined) cache.save(task.name, result.foundSeed);
    task.attempts.push({ ...result, seconds, revision, firstSeed });
    saveRound(join(directory, PROGRESS_FILE), round);
    finished += 1;
    console.error(`[${finished}/${tasks.length}] ${result.status} ${idOf(task)} (${seconds} s) ${result.reason}`);
  };
  // Tasks that have not run go first. Otherwise, a slow failure could use up the time of every short soak.
  const ordered = tasks.toSorted((left, right) => left.attempts.length - right.attempts.length);
  await runTasks(ordered, { jobs, run, isOver: () => performance.now() >= untilMs });
  simulations.close();
}
