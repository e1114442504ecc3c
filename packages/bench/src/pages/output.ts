import { machine, machineLine } from "../machine.ts";
import { requireBundle, sherdVersion } from "../published/programs.ts";
import { ROOT, store } from "./files.ts";
import { render } from "./render.ts";
import { REPORT_NAMES, type Report } from "./reports.ts";

const PATH_OPTION = /^--(beside|cli|data|out|postgres|profile|python|record)(?==|$)/;

/** Returns the command line, without the paths of this host. */
export function commandOf(program: string, args: readonly string[]): string {
  const words = ["npm run bench --", program];
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] as string;
    const [option] = PATH_OPTION.exec(arg) ?? [];
    if (option !== undefined) words.push(option, option === "--beside" ? "OTHER_BUILD" : "PATH");
    else words.push(arg.includes(" ") ? `"${arg}"` : arg);
    if (option === arg) at += 1;
  }
  return words.join(" ");
}

/** Adds the conditions of this run to its output. `others` are the versions of the other systems. */
export function reportOfRun(program: string, others: readonly string[], text: string): Report {
  const { processors, model, node } = machine();
  return {
    command: commandOf(program, process.argv.slice(2)),
    versions: [`sherd ${sherdVersion()}`, ...others, `Node ${node}`],
    machine: `${processors} cores (${model})`,
    lines: text.trim().split("\n"),
  };
}

/** Prints a program's figures in Markdown. With `--publish NAME`, they also replace that report on the page. */
export class Output {
  readonly #program: string;
  readonly #name: string | undefined;
  readonly #lines: string[] = [];

  /** Create it before measuring, so that a wrong name is refused at once. */
  constructor(program: keyof typeof REPORT_NAMES, name: string | undefined) {
    this.#program = program;
    this.#name = name;
    if (name === undefined) return;
    const names = REPORT_NAMES[program];
    if (!names.includes(name)) throw new RangeError(`--publish takes ${names.join(", ")}, not "${name}"`);
    requireBundle();
  }

  print(line: string): void {
    process.stdout.write(`${line}\n`);
    this.#lines.push(line);
  }

  /** Call it only if the run has succeeded. `others` are the versions of the other systems. */
  finish(others: readonly string[] = []): void {
    process.stdout.write(`\n${machineLine()}`);
    if (this.#name === undefined) return;
    store(ROOT, "reports", { [this.#name]: reportOfRun(this.#program, others, this.#lines.join("\n")) });
    render(ROOT);
  }
}
