import { commandOfSeed } from "@sherd/sim/verdicts";
import { hasPassed, hasRun, idOf, KINDS, type Kind, type Task } from "./round.ts";

const TITLES: Record<Kind, string> = {
  suite: "long suites",
  properties: "property seeds",
  seed: "simulator seeds",
  bug: "deliberate bugs",
};
const COMMANDS: Record<Kind, (task: Task) => string> = {
  suite: ({ name, propertySeed }) => `SHERD_PROPERTY_SEED=${propertySeed} npm run long -- test/long/${name}.test.ts`,
  properties: ({ name }) => `SHERD_PROPERTY_SEED=${name} npm test -- --project=unit --project=slow-unit`,
  seed: ({ name }) => commandOfSeed(Number(name)),
  bug: ({ name }) => `npm run long -- bugs -t 'bug ${name}$'`,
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

/** Returns a Markdown table with a row for each kind of task, and one for each problem. */
export function tableOf(tasks: readonly Task[]): string {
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
  const body = [...totals, ...problems];
  const widths = header.map((title, at) => Math.max(title.length, ...body.map((row) => row[at]?.length ?? 0)));
  return [header, widths.map((width) => "-".repeat(width)), ...body]
    .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`)
    .join("\n");
}
