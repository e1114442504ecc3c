/** Derives the output and the exit code of an administrative command from one value, so that every path has JSON. */
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { runSubcommand } from "../exit.ts";
import { printReport, type ReportOptions } from "./report.ts";

/** All fields except `lines` and `exitCode` are the JSON report (docs/formats/reports.md). */
export interface Outcome {
  readonly ok: boolean;
  /** Why the command has failed. This is also written to the standard error. */
  readonly problem?: string | undefined;
  /** What is printed without `--json`. */
  readonly lines?: readonly string[];
  /** The default is 0 if `ok` is true, and otherwise 1. */
  readonly exitCode?: ExitCode;
  readonly [field: string]: unknown;
}

/** Ends a command from any depth with a negative outcome, whose `problem` is the message. */
export class Refusal extends Error {
  readonly fields: object;

  constructor(message: string, fields: object = {}) {
    super(message);
    this.fields = fields;
  }
}

export function runAdminCommand(options: ReportOptions, body: () => Promise<Outcome>): Promise<void> {
  return runSubcommand(async () => {
    const { lines, exitCode, ...fields } = await body().catch((error: unknown): Outcome => {
      if (!(error instanceof Refusal)) throw error;
      return { ok: false, problem: error.message, ...error.fields };
    });
    printReport(options, fields, lines);
    if (fields.problem !== undefined) process.stderr.write(`${fields.problem}\n`);
    return exitCode ?? (fields.ok ? EXIT.ok : EXIT.no);
  });
}
