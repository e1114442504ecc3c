import { loadavg } from "node:os";
import { machine, machineLine } from "../machine.ts";
import { requireBundle, sherdVersion } from "../published/programs.ts";
import { rounded } from "../published/results.ts";
import { ROOT, store } from "./files.ts";
import { render } from "./render.ts";
import type { Conditions, Report, ReportName } from "./reports.ts";

const LOAD_AVERAGE_AT_START = rounded(loadavg()[0] as number);
const HIDDEN_VALUE = /^--(beside|cli|data|out|postgres|publish|python)(?==|$)/;

/** Returns the arguments of `npm run bench`, without the paths of this host and without `--publish`. */
export function commandOf(program: string, args: readonly string[]): string {
  const words = [program];
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] as string;
    const [option] = HIDDEN_VALUE.exec(arg) ?? [];
    if (option === undefined) words.push(arg.includes(" ") ? `"${arg}"` : arg);
    else if (option !== "--publish") words.push(option, option === "--beside" ? "OTHER_BUILD" : "PATH");
    if (option === arg) at += 1;
  }
  return words.join(" ");
}

/** Describes this run at its end. `others` are the versions of the other systems. */
export function conditionsOfRun(program: string, others: readonly string[]): Conditions {
  const { processors, model, node } = machine();
  return {
    command: commandOf(program, process.argv.slice(2)),
    versions: [`sherd ${sherdVersion()}`, ...others, `Node ${node}`],
    machine: `${processors} cores (${model})`,
    loadAverage: LOAD_AVERAGE_AT_START,
  };
}

/** Checks the value of `--publish`, if it is given. Call it before measuring. */
export function requirePublishable(program: string, name: string | undefined): void {
  if (name === undefined) return;
  if (name !== program) throw new RangeError(`--publish takes ${program}, not "${name}"`);
  requireBundle();
}

/** Prints a program's figures in Markdown. With `--publish NAME`, they also replace that report on the page. */
export class Output {
  readonly #program: string;
  readonly #name: string | undefined;
  readonly #lines: string[] = [];
  readonly #headline: string[] = [];

  /** Create it before measuring, so that a wrong name is refused at once. */
  constructor(program: ReportName, name: string | undefined) {
    this.#program = program;
    this.#name = name;
    requirePublishable(program, name);
  }

  print(line: string): void {
    process.stdout.write(`${line}\n`);
    this.#lines.push(line);
  }

  /** Adds to the summary that the README shows. */
  headline(text: string): void {
    this.#headline.push(...text.split("\n"));
  }

  /** Call it only if the run has succeeded. `others` are the versions of the other systems. */
  finish(others: readonly string[] = []): void {
    process.stdout.write(`\n${machineLine()}`);
    if (this.#name === undefined) return;
    const report: Report = {
      ...conditionsOfRun(this.#program, others),
      lines: this.#lines.join("\n").trim().split("\n"),
      ...(this.#headline.length > 0 && { headline: this.#headline }),
    };
    store(ROOT, "reports", { [this.#name]: report });
    render(ROOT);
  }
}
