/**
 * The `--json` option. With it, the standard output has only JSON, and all text for people goes to the standard error.
 * The exit code does not depend on it.
 */
import type { Command } from "commander";
import { print, setTextStream } from "../../terminal/output.ts";

export interface ReportOptions {
  readonly json?: boolean | undefined;
}

/** Adds `--json`. While the command runs with it, `print` and `confirm` write to the standard error. */
export function addJsonOption(command: Command, description = "print the result as JSON"): Command {
  return command
    .option("--json", description)
    .hook("preAction", () => setTextStream(command.opts<ReportOptions>().json === true ? "stderr" : "stdout"))
    .hook("postAction", () => setTextStream("stdout"));
}

/** Prints the result of a command, once: `fields` with `--json`, and otherwise `lines`, if there are any. */
export function printReport({ json }: ReportOptions, fields: object, lines: readonly string[] = []): void {
  if (json === true) process.stdout.write(`${JSON.stringify(fields, undefined, 2)}\n`);
  else if (lines.length > 0) print(lines.join("\n"));
}

/** Like `printReport`, for a command that prints many results. Each is one line of JSON. */
export function printRecord({ json }: ReportOptions, fields: object, lines: readonly string[] = []): void {
  if (json === true) process.stdout.write(`${JSON.stringify(fields)}\n`);
  else if (lines.length > 0) print(lines.join("\n"));
}
