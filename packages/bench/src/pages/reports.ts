import { paragraphs } from "../published/tables.ts";

/** The output of one run in Markdown, with the conditions of that run. */
export interface Report {
  readonly command: string;
  readonly versions: readonly string[];
  readonly machine: string;
  readonly lines: readonly string[];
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
  "queue",
  "search",
  "standby",
  "text",
  "vectors",
] as const;
export type ReportName = (typeof REPORT_NAMES)[number];

function blockOf(report: Report | undefined): string {
  if (report === undefined) return "";
  const { lines, command, versions, machine } = report;
  return paragraphs(
    lines.join("\n"),
    `Measured by \`npm run bench -- ${command}\` with ${versions.join(", ")}, on ${machine}.`,
  );
}

/** The generated blocks of the page, by the names in their markers. */
export const reportBlocksOf = (reports: Reports): Record<string, string> =>
  Object.fromEntries(REPORT_NAMES.map((name) => [name, blockOf(reports[name])]));

/** The label of the row in the proxy's report from which the README takes its figure. */
export const PROXY_SHARE_LABEL = "rate, as a share of the direct one";

/** Returns the rate through the proxy divided by the direct rate, if that has been measured. */
export function proxyShareOf({ proxy }: Reports): number | undefined {
  if (proxy === undefined) return undefined;
  const share = Number(proxy.lines.find((line) => line.startsWith(`| ${PROXY_SHARE_LABEL} |`))?.split("|")[2]);
  if (Number.isNaN(share)) throw new RangeError(`the proxy's report has no number for "${PROXY_SHARE_LABEL}"`);
  return share;
}
