import { factor, labelOf, loadsIn, nameOf, PUBLISHED_SECTIONS, rateOf, ratioOf, systemsOf } from "./figures.ts";
import type { LoadResult, Results } from "./results.ts";

const WIDTH = 860;
/** The horizontal extent of the axis. The labels are to its left, and the longest bar's rate is to its right. */
const AXIS_FROM = 290;
const AXIS_TO = 740;
const TOP = 84;
const BAR = 14;
const LOAD_GAP = 5;
const SECTION_GAP = 14;
/** The axis has at most this many steps, of TICK times a power of two. */
const TICKS_MAX = 6;
const TICK = 0.25;
const LEGEND_STEP = 145;
const COLORS = { oneShard: "#2563a8", sherd: "#7fb0e3", kvrocks: "#5a9a68", etcd: "#d98a1f" } as const;

export const text = (x: number, y: number, content: string, anchor = "start"): string =>
  `<text x="${x.toFixed(1)}" y="${y}" text-anchor="${anchor}">${content}</text>`;
export const bar = (x: number, y: number, width: number, color: string): string =>
  `<rect x="${x}" y="${y}" width="${width.toFixed(1)}" height="${BAR - 2}" fill="${color}"/>`;

const barsOf = (load: LoadResult): { system: keyof typeof COLORS; ratio: number }[] =>
  (Object.keys(COLORS) as (keyof typeof COLORS)[]).flatMap((system) => {
    const ratio = ratioOf(load, system);
    return ratio === undefined ? [] : [{ system, ratio }];
  });

/** Draws each load's rates as horizontal bars, on an axis where Valkey's rate is 1. */
export function chartOf(results: Results): string {
  const loads = loadsIn(results, ...PUBLISHED_SECTIONS);
  const highest = Math.max(1, ...loads.flatMap(barsOf).map(({ ratio }) => ratio));
  const step = TICK * 2 ** Math.max(0, Math.ceil(Math.log2(highest / TICK / TICKS_MAX)));
  const end = Math.ceil(highest / step) * step;
  const xOf = (ratio: number): number => AXIS_FROM + ((AXIS_TO - AXIS_FROM) * ratio) / end;
  const rows: string[] = [];
  let y = TOP;
  for (const [at, load] of loads.entries()) {
    if (at > 0) y += load.section === loads[at - 1]?.section ? LOAD_GAP : SECTION_GAP;
    rows.push(text(AXIS_FROM - 8, y + BAR - 4, labelOf(load), "end"));
    for (const { system, ratio } of barsOf(load)) {
      rows.push(bar(AXIS_FROM, y, xOf(ratio) - AXIS_FROM, COLORS[system]));
      rows.push(text(xOf(ratio) + 5, y + BAR - 4, `${factor(ratio)} (${rateOf(load, system)})`));
      y += BAR;
    }
  }
  const grid = Array.from({ length: end / step + 1 }, (_, at) => at * step).flatMap((ratio) => [
    `<path d="M${xOf(ratio).toFixed(1)} ${TOP - 6}V${y + 4}" stroke="${ratio === 1 ? "#555" : "#e2e2e2"}"/>`,
    text(xOf(ratio), TOP - 12, ratio === 1 ? "1 = Valkey" : String(ratio), "middle"),
  ]);
  const legend = Object.entries(COLORS).flatMap(([system, color], at) => [
    bar(AXIS_FROM + LEGEND_STEP * at, 38, BAR - 2, color),
    text(AXIS_FROM + LEGEND_STEP * at + 17, 48, nameOf(system as keyof typeof COLORS, systemsOf(loads))),
  ]);
  const title = "Operations per second, relative to Valkey with appendfsync always";
  return svgOf(title, y + 16, [...legend, ...grid, ...rows]);
}

export function svgOf(title: string, height: number, elements: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" font-family="sans-serif" font-size="12" fill="#222">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    `<g font-size="14" font-weight="bold">${text(16, 25, title)}</g>`,
    ...elements,
    "</svg>\n",
  ].join("\n");
}
