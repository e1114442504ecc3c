import { commandOfSeed, EXPECTED_PROBES } from "@sherd/sim/verdicts";
import { filterOfSuite } from "./checkout.ts";
import type { Release } from "./release.ts";
import { hasPassed, hasRun, idOf, KINDS, type Kind, type Task } from "./round.ts";
import { isSimulation } from "./schedule.ts";

const TITLES: Record<Kind, string> = {
  suite: "long suites",
  properties: "property seeds",
  seed: "simulator seeds",
  regression: "regression runs",
  bug: "deliberate bugs",
};

function commandOfSearch({ name, attempts }: Task): string {
  const firstSeed = attempts.findLast(({ status }) => status === "failed")?.firstSeed;
  return `npm run sim -- --search ${name}${firstSeed === undefined ? "" : ` --seed ${firstSeed}`}`;
}

const COMMANDS: Record<Kind, (task: Task) => string> = {
  suite: ({ name, propertySeed }) => `SHERD_PROPERTY_SEED=${propertySeed} npm run long -- ${filterOfSuite(name)}`,
  properties: ({ name }) => `SHERD_PROPERTY_SEED=${name} npm test -- --project=unit --project=slow-unit`,
  seed: ({ name }) => commandOfSeed(Number(name)),
  regression: commandOfSearch,
  bug: commandOfSearch,
};
const REASON_CHARACTERS_MAX = 100;

/** Describes what is wrong with a task. A task that both failed and passed on the same code is flaky, and not fixed. */
function problemOf({ attempts }: Task): string | undefined {
  const last = attempts.at(-1);
  if (last === undefined) return undefined;
  if (last.status !== "passed") return `${last.status.toUpperCase()} at ${last.revision}: ${last.reason}`;
  const failed = attempts.find(({ status, revision }) => status === "failed" && revision === last.revision);
  return failed && `FLAKY at ${failed.revision}: ${failed.reason}`;
}

export const hasProblem = (task: Task): boolean => problemOf(task) !== undefined;

function unreachedProbes(tasks: readonly Task[]): string[] {
  const reached = new Set(tasks.flatMap(({ attempts }) => attempts.at(-1)?.probes ?? []));
  return EXPECTED_PROBES.filter((name) => !reached.has(name));
}

/** Lists the expected probes that a round has missed. There are none until all its simulations have run. */
export const missedProbes = (tasks: readonly Task[]): string[] =>
  tasks.filter(isSimulation).every(hasRun) ? unreachedProbes(tasks) : [];

/** Returns a Markdown table with a row for each kind of task, each problem, and each suite that was left out. */
export function tableOf(tasks: readonly Task[], leftOut: Release["manualSuites"] = {}): string {
  const totals = KINDS.map((kind) => {
    const all = tasks.filter((task) => task.kind === kind);
    const left = all.filter((task) => !hasRun(task)).length;
    return [TITLES[kind], `${all.filter(hasPassed).length} of ${all.length} passed, ${left} not run yet`, ""];
  });
  const problems = tasks.flatMap((task) => {
    const problem = problemOf(task)?.slice(0, REASON_CHARACTERS_MAX).replaceAll("|", "\\|");
    return problem === undefined ? [] : [[idOf(task), problem, `\`${COMMANDS[task.kind](task)}\``]];
  });
  const header = ["task", "result", "to reproduce"];
  const expected = EXPECTED_PROBES.length;
  const body = [
    ...totals,
    ["coverage probes", `${expected - unreachedProbes(tasks).length} of ${expected} reached`, ""],
    ...problems,
    ...missedProbes(tasks).map((name) => ["coverage probe", `NEVER REACHED: ${name}`, ""]),
    ...Object.entries(leftOut).map(([name, { needs }]) => [
      `suite-${name}`,
      `LEFT OUT: it needs ${needs}`,
      `\`npm run long -- test/long/${name}.test.ts\``,
    ]),
  ];
  const widths = header.map((title, at) => Math.max(title.length, ...body.map((row) => row[at]?.length ?? 0)));
  return [header, widths.map((width) => "-".repeat(width)), ...body]
    .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`)
    .join("\n");
}
