import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";

export const PROGRESS_FILE = "round.json";
export const KINDS = ["suite", "properties", "seed", "regression", "bug"] as const;
export type Kind = (typeof KINDS)[number];

export interface Result {
  /** "incomplete" means that nothing failed, but a test was skipped. */
  readonly status: "passed" | "failed" | "incomplete";
  readonly reason: string;
  /** The coverage probes that a simulation reached. */
  readonly probes?: readonly string[];
  /** The seed with which a search has reached its goal. */
  readonly foundSeed?: number | undefined;
}

export interface Attempt extends Result {
  readonly seconds: number;
  /** Identifies the code that ran. */
  readonly revision: string;
  /** The seed at which a search began. */
  readonly firstSeed?: number | undefined;
}

/** The unit of work. An interrupted task starts again from its beginning. */
export interface Task {
  readonly kind: Kind;
  /** The name of the long suite, the regression run or the deliberate bug, or the seed. */
  readonly name: string;
  /** The seed of the property tests in a long suite. */
  readonly propertySeed: number;
  readonly attempts: Attempt[];
}

/** One pass over all long suites, regression runs and deliberate bugs, and a range of seeds. */
export interface Round {
  readonly firstSeed: number;
  readonly seeds: number;
  readonly tasks: readonly Task[];
}

/** What the checkout offers to run. */
export interface Catalog {
  readonly suites: readonly string[];
  readonly regressions: readonly string[];
  readonly bugs: readonly string[];
}

/** A run of all property tests takes as long as dozens of simulator runs, so they get fewer seeds. */
const SEEDS_PER_PROPERTY_RUN = 250;

export const idOf = ({ kind, name }: Task): string => `${kind}-${name}`;
export const hasPassed = ({ attempts }: Task): boolean => attempts.at(-1)?.status === "passed";
export const hasRun = ({ attempts }: Task): boolean => attempts.length > 0;

/**
 * Returns the round to work on: `saved` while it has a task that has not run, and otherwise one with the `fresh` seeds.
 * A task that has not passed is carried over in both cases, so a failing seed is never dropped.
 */
export function planRound(saved: Round | undefined, catalog: Catalog, fresh: Omit<Round, "tasks">): Round {
  if (saved === undefined) return roundOf(fresh, catalog, []);
  const continued = roundOf(saved, catalog, saved.tasks);
  if (!continued.tasks.every(hasRun)) return continued;
  return roundOf(
    fresh,
    catalog,
    continued.tasks.filter((task) => !hasPassed(task)),
  );
}

/** Lists the tasks of a round. Those in `known` keep their attempts, unless their suite or bug no longer exists. */
export function roundOf({ firstSeed, seeds }: Omit<Round, "tasks">, catalog: Catalog, known: readonly Task[]): Round {
  const range = (length: number): string[] => Array.from({ length }, (_, at) => String(firstSeed + at));
  const names: Record<Kind, readonly string[]> = {
    suite: catalog.suites,
    properties: range(Math.ceil(seeds / SEEDS_PER_PROPERTY_RUN)),
    seed: range(seeds),
    regression: catalog.regressions,
    bug: catalog.bugs,
  };
  const planned = KINDS.flatMap((kind) =>
    names[kind].map((name): Task => ({ kind, name, propertySeed: firstSeed, attempts: [] })),
  );
  const tasks = new Map(planned.map((task) => [idOf(task), task]));
  for (const task of known) {
    if (tasks.has(idOf(task)) || task.kind === "seed" || task.kind === "properties") tasks.set(idOf(task), task);
  }
  return { firstSeed, seeds, tasks: [...tasks.values()] };
}

export function loadRound(path: string): Round | undefined {
  if (!existsSync(path)) return undefined;
  try {
    return JSON.parse(readFileSync(path, "utf8")) as Round;
  } catch (cause) {
    throw new Error(`Cannot read the soak's progress from ${path}. Delete the file to start a new round.`, { cause });
  }
}

/** Replaces the file atomically, so that the soak can be killed at any time. */
export function saveRound(path: string, round: Round): void {
  writeFileSync(`${path}.new`, JSON.stringify(round));
  renameSync(`${path}.new`, path);
}
