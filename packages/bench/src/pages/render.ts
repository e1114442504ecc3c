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

/** Converts a table whose columns are aligned with spaces. */
function markdownOf(table: string): string {
  const [heading = [], ...rows] = table
    .trimEnd()
    .split("\n")
    .map((line) => line.split(/ {2,}/));
  return [heading, heading.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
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
    waits: waits === undefined ? "" : markdownOf(waits),
    pauses: pauses === undefined ? "" : `${markdownOf(pauses)}\n\n${source}`,
  };
  const filled = (path: string): [string, string] => [path, fillPage(readFileSync(ROOT + path, "utf8"), blocks)];
  const pages = new Map(["README.md", "docs/run/performance.md", "docs/inside/benchmarks.md"].map(filled));
  return pages.set("docs/run/scale.svg", chartOf(scale));
}

export function render(out: string): void {
  for (const [path, content] of pagesOf(storedIn(out))) write(out, path, content);
  process.stdout.write(`generated the pages below ${out}\n`);
}
