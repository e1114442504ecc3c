import { figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";

export const LOAD_NAMES = ["bullmq", "sidekiq", "leaderboard", "hash", "stream", "search", "connections"] as const;
export type LoadName = (typeof LOAD_NAMES)[number];

export interface Figures {
  readonly perSecond: number;
  /** The CPU time of all the server's processes for one operation. */
  readonly cpuMicros: number;
  /** The latencies of the quiet client. */
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** The result of one load on one system. */
export interface Result {
  readonly load: LoadName;
  readonly title: string;
  readonly unit: string;
  readonly system: string;
  readonly conditions: string;
  /** The figures by the description of their phase, which is empty for the first one. */
  readonly phases: Readonly<Record<string, Figures>>;
  readonly failure?: string;
}

/** The content of `packages/bench/results/busy-day.json`: the latest result of each load on each system. */
export type Results = Readonly<Record<string, Result>>;

const COLUMNS = ["sherd", "sherd, one node", "Kvrocks", "Valkey"];

const unique = (texts: readonly string[]): string[] => [...new Set(texts)];
export const waitsOf = ({ p99Ms, maxMs }: Pick<Figures, "p99Ms" | "maxMs">): string =>
  `${figure(p99Ms)} / ${figure(maxMs)} ms`;

function cellOf(result: Result | undefined, phase: string): string {
  const figures = result?.phases[phase];
  if (figures === undefined) return result?.failure === undefined ? "" : "fails";
  return `${figure(figures.perSecond)}/s, ${waitsOf(figures)}`;
}

/** Returns the table in Markdown. Results at different scales have different titles, and so never share a row. */
export function busyDayBlockOf(stored: Results): string {
  const results = Object.values(stored).sort((a, b) => LOAD_NAMES.indexOf(a.load) - LOAD_NAMES.indexOf(b.load));
  if (results.length === 0) return "";
  const present = results.map(({ system }) => system);
  const systems = unique([...COLUMNS.filter((name) => present.includes(name)), ...present]);
  const rows = unique(results.map(({ title }) => title)).flatMap((title) => {
    const own = results.filter((result) => result.title === title);
    const bySystem = systems.map((name) => own.find(({ system }) => system === name));
    return unique(["", ...own.flatMap(({ phases }) => Object.keys(phases))]).map((phase) => [
      phase === "" ? title : `${title}, ${phase}`,
      own[0]?.unit ?? "",
      ...bySystem.map((result) => cellOf(result, phase)),
    ]);
  });
  const conditions = unique(results.map((result) => `- ${result.conditions}`)).sort();
  return paragraphs(table(["load", "rate of", ...systems], rows), conditions.join("\n"));
}
