import { paragraphs } from "../published/tables.ts";

export interface Conditions {
  readonly command: string;
  readonly versions: readonly string[];
  readonly machine: string;
  /** The load average of the minute before the run. */
  readonly loadAverage?: number;
}

/** The output of one run in Markdown, with the conditions of that run. */
export interface Report extends Conditions {
  readonly lines: readonly string[];
  /** The README's summary of `lines`. */
  readonly headline?: readonly string[];
}

/** The content of `packages/bench/results/reports.json`: the reports by their names. */
export type Reports = Readonly<Record<string, Report>>;

/** The programs that store a report, each under its own name. */
const REPORT_NAMES = [
  "archive",
  "import",
  "large",
  "operate",
  "proxy",
  "search",
  "standby",
  "changes",
  "undo",
  "sweep",
  "text",
  "vectors",
] as const;
export type ReportName = (typeof REPORT_NAMES)[number];

export function conditionsOf({ command, versions, machine, loadAverage }: Conditions): string {
  const before = loadAverage === undefined ? "" : ` The load average before the run was ${loadAverage}.`;
  return `Measured by \`npm run bench -- ${command}\` with ${versions.join(", ")}, on ${machine}.${before}`;
}

const blockOf = (report: Report | undefined): string =>
  report === undefined ? "" : paragraphs(report.lines.join("\n"), conditionsOf(report));

/** The generated blocks of the pages, by the names in their markers. */
export const reportBlocksOf = (reports: Reports): Record<string, string> =>
  Object.fromEntries(
    REPORT_NAMES.flatMap((name) => [
      [name, blockOf(reports[name])],
      [`${name}-headline`, reports[name]?.headline?.join("\n") ?? ""],
    ]),
  );
