/** Draws a run as an SVG image, with one panel for each of the main gauges. */
import {
  DESCRIPTORS,
  DISK,
  FILES,
  type Gauge,
  HEAP,
  MANIFEST,
  RESIDENT,
  RESTART_CPU,
  RESTART_MEMORY,
  RESTART_READ,
} from "./gauges.ts";
import type { Point } from "./growth.ts";
import { History } from "./history.ts";
import { RESTARTED_NODE, type RunRecord } from "./records.ts";

const [WIDTH, HEIGHT, TOP, COLUMNS] = [870, 590, 92, 3];
const PANEL = { width: 228, height: 110, left: 46, stepX: 285, stepY: 170 };
const COLORS = ["#2563a8", "#5a9a68", "#aab4c0", "#d98a1f", "#8e5aa8"];
const WARM_UP_COLOR = "#f0f0f0";

const text = (x: number, y: number, content: string | number, anchor = "start"): string =>
  `<text x="${x.toFixed(0)}" y="${y}" text-anchor="${anchor}">${content}</text>`;

/** Returns a round number that is at least `value`. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return Math.ceil(value / power) * power;
}

/** Keeps the lowest and the highest point of each two pixels, which preserves a sawtooth in a small file. */
function thinOut(points: readonly Point[]): Point[] {
  const size = Math.ceil((2 * points.length) / PANEL.width);
  const kept = new Set<Point | undefined>();
  for (let at = 0; at < points.length; at += size) {
    const sorted = points.slice(at, at + size).sort((a, b) => a.value - b.value);
    kept.add(sorted[0]).add(sorted.at(-1));
  }
  return points.filter((point) => kept.has(point));
}

function panelOf(
  history: History,
  { name, unit }: Gauge<never>,
  pointsOf: (name: string) => Point[],
  shape: "line" | "dots",
): string {
  const { width, height } = PANEL;
  const series = history.names.map((one) => pointsOf(one).filter(({ value }) => Number.isFinite(value)));
  const top = roundUp(Math.max(1, ...series.flat().map(({ value }) => value)));
  const xOf = (seconds: number): number => width * Math.min(1, seconds / history.endSeconds);
  const place = ({ seconds, value }: Point): string =>
    `${xOf(seconds).toFixed(1)},${(height * (1 - value / top)).toFixed(1)}`;
  const draw = (points: readonly Point[], at: number): string =>
    shape === "line"
      ? `<polyline fill="none" stroke="${COLORS[at]}" stroke-linejoin="round" points="${thinOut(points).map(place).join(" ")}"/>`
      : points.map((point) => `<circle r="3" fill="${COLORS[at]}" transform="translate(${place(point)})"/>`).join("");
  return [
    `<g font-weight="bold">${text(0, -10, unit === "" ? name : `${name} (${unit})`)}</g>`,
    `<rect width="${xOf(history.warmUpSeconds).toFixed(1)}" height="${height}" fill="${WARM_UP_COLOR}"/>`,
    ...[0, 0.5, 1].flatMap((share) => [
      `<path d="M0 ${height * share}H${width}" stroke="#d8d8d8"/>`,
      text(-5, height * (1 - share) + 4, top * share, "end"),
      text(width * share, height + 16, `${Math.round((history.endSeconds * share) / 60)} min`, "middle"),
    ]),
    ...series.map(draw).reverse(),
  ].join("\n");
}

export function chartOf(records: readonly RunRecord[]): string {
  const history = new History(records);
  const title = "Three nodes, an archiver and a proxy under a steady load";
  const panels = [
    ...[RESIDENT, HEAP, DESCRIPTORS, DISK, FILES, MANIFEST].map((gauge) =>
      panelOf(history, gauge, (name) => history.readings(name, gauge), "line"),
    ),
    ...[RESTART_MEMORY, RESTART_READ, RESTART_CPU].map((gauge) =>
      panelOf(history, gauge, (name) => history.restarts(name, gauge), "dots"),
    ),
  ];
  const labels = [
    ...history.names.map((name) => (name === RESTARTED_NODE ? `${name} (often killed)` : name)),
    "warm-up",
  ];
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" font-family="sans-serif" font-size="12" fill="#222">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff"/>`,
    `<g font-size="14" font-weight="bold">${text(16, 25, title)}</g>`,
    ...labels.flatMap((label, at) => [
      `<rect x="${16 + 145 * at}" y="39" width="12" height="12" fill="${COLORS[at] ?? WARM_UP_COLOR}"/>`,
      text(33 + 145 * at, 49, label),
    ]),
    ...panels.map((panel, at) => {
      const [x, y] = [PANEL.left + PANEL.stepX * (at % COLUMNS), TOP + PANEL.stepY * Math.floor(at / COLUMNS)];
      return `<g transform="translate(${x},${y})">\n${panel}\n</g>`;
    }),
    "</svg>\n",
  ].join("\n");
}
