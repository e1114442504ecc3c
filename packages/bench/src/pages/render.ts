import { readFileSync } from "node:fs";
import { busyDayBlockOf } from "../busy-day/results.ts";
import { lostWritesBlocksOf } from "../lost-writes/tables.ts";
import { blocksOf } from "../published/tables.ts";
import { chartOf } from "../scale/chart.ts";
import { capacityBlockOf } from "../scale/pages.ts";
import { ROOT, type Stored, storedIn, write } from "./files.ts";
import { reportBlocksOf } from "./reports.ts";

const NOT_MEASURED = "The stored results do not have these figures.";

/** Replaces what stands between `<!-- generated: NAME -->` and `<!-- end -->`. */
function fillPage(page: string, blocks: Readonly<Record<string, string>>): string {
  return page.replace(
    /(<!-- generated: ([\w-]+) -->)[^]*?(<!-- end -->)/g,
    (_, start: string, name: string, end: string) => {
      if (blocks[name] === undefined) throw new RangeError(`there is no generated block named ${name}`);
      return `${start}\n\n${blocks[name] || NOT_MEASURED}\n\n${end}`;
    },
  );
}

type Row = readonly string[];

/** Parses a table whose columns are aligned with spaces. */
const rowsOf = (table: string): Row[] =>
  table
    .trimEnd()
    .split("\n")
    .map((line) => line.split(/ {2,}/));

const markdownOf = ([heading = [], ...rows]: readonly Row[]): string =>
  [heading, heading.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");

const WORST_FAULTS = 5;

/** Keeps the two totals, and the kinds of fault that paused a shard longest although it had a quorum. */
function pauseSummaryOf([heading = [], ...rows]: readonly Row[]): Row[] {
  const longestOf = (row: Row): number => Number.parseFloat(`${row.at(-1)}`);
  const worst = rows
    .filter(([fault, quorum]) => fault !== "all" && quorum === "kept")
    .sort((one, other) => longestOf(other) - longestOf(one));
  return [heading, ...rows.filter(([fault]) => fault === "all"), ...worst.slice(0, WORST_FAULTS)];
}

/** Returns the content of every file that shows the results, by its path. */
export function pagesOf(stored: Partial<Stored>): Map<string, string> {
  const { published = {}, scale = {}, reports = {}, waits } = stored;
  const [pauses, source = ""] = stored.pauses?.trimEnd().split("\n\n") ?? [];
  const blocks = {
    ...blocksOf(published),
    capacity: capacityBlockOf(scale),
    ...reportBlocksOf(reports),
    ...lostWritesBlocksOf(stored["lost-writes"] ?? {}),
    "busy-day": busyDayBlockOf(stored["busy-day"] ?? {}),
    waits: waits === undefined ? "" : markdownOf(rowsOf(waits)),
    pauses: pauses === undefined ? "" : `${markdownOf(pauseSummaryOf(rowsOf(pauses)))}\n\n${source}`,
  };
  const filled = (path: string): [string, string] => [path, fillPage(readFileSync(ROOT + path, "utf8"), blocks)];
  const pages = new Map(["README.md", "docs/run/performance.md", "docs/inside/benchmarks.md"].map(filled));
  return pages.set("docs/run/scale.svg", chartOf(scale));
}

export function render(out: string): void {
  for (const [path, content] of pagesOf(storedIn(out))) write(out, path, content);
  process.stdout.write(`generated the pages below ${out}\n`);
}
