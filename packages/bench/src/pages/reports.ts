import { paragraphs, table } from "../published/tables.ts";

/** The output of one run in Markdown, with the conditions of that run. */
export interface Report {
  readonly command?: string;
  readonly versions: readonly string[];
  readonly machine?: string;
  /** The figures were copied into the file, and not stored by the program that measured them. */
  readonly isTranscribed?: true;
  readonly lines: readonly string[];
}

/** The content of `packages/bench/results/reports.json`: the reports by their names. */
export type Reports = Readonly<Record<string, Report>>;

/** These runs share one table, which has some rows of each. */
const COMPRESSION_RUNS = {
  "large-json": ["JSON", "on"],
  "large-json-uncompressed": ["JSON", "off"],
  "large-random": ["random", "on"],
  "large-random-uncompressed": ["random", "off"],
} as const;
const COMPRESSION_ROWS = [
  "writes, whole load",
  "CPU time of the load",
  "cold reads",
  "disk space once compactions have ended",
];

/** The names that each program's `--publish` takes. */
export const REPORT_NAMES: Readonly<
  Record<
    | "text"
    | "vectors"
    | "large"
    | "backup"
    | "import"
    | "archive"
    | "standby"
    | "expiry"
    | "operate"
    | "proxy"
    | "queue"
    | "search",
    readonly string[]
  >
> = {
  large: ["large", "large-latency", ...Object.keys(COMPRESSION_RUNS)],
  backup: ["backup", "backup-one-node"],
  import: ["import"],
  archive: ["archive"],
  standby: ["standby"],
  expiry: ["expiry"],
  operate: ["operate"],
  proxy: ["proxy"],
  queue: ["queue"],
  search: ["search"],
  text: ["text"],
  vectors: ["vectors"],
};
/** No benchmark stores these reports. */
const TRANSCRIBED = ["real-nodes", "simulated-nodes"];

function conditionsOf({ command, versions, machine, isTranscribed }: Report): string {
  const of = command === undefined ? "" : ` of \`${command}\``;
  const on = machine === undefined ? "" : `, on ${machine}`;
  return `${isTranscribed ? "Transcribed from" : "From"} a run${of} with ${versions.join(", ")}${on}.`;
}

const blockOf = (report: Report | undefined): string =>
  report === undefined ? "" : paragraphs(report.lines.join("\n"), conditionsOf(report));

function compressionBlock(reports: Reports): string {
  const runs = Object.entries(COMPRESSION_RUNS).flatMap(([name, labels]) => {
    const report = reports[name];
    if (report === undefined) return [];
    const rows = report.lines.map((line) => line.split(/ ?\| ?/));
    const cells = COMPRESSION_ROWS.map((title) => rows.find((row) => row[1] === title)?.[2] ?? "");
    return { row: [...labels, ...cells], conditions: `- ${conditionsOf(report)}` };
  });
  if (runs.length === 0) return "";
  const rows = runs.map(({ row }) => row);
  return paragraphs(
    table(["values", "compression", ...COMPRESSION_ROWS], rows),
    runs.map(({ conditions }) => conditions).join("\n"),
  );
}

/** The generated blocks of the page, by the names in their markers. */
export function reportBlocksOf(reports: Reports): Record<string, string> {
  const names = ["json", ...Object.values(REPORT_NAMES).flat(), ...TRANSCRIBED];
  return {
    ...Object.fromEntries(names.map((name) => [name, blockOf(reports[name])])),
    compression: compressionBlock(reports),
  };
}
