/** Draws the rates of sessions as an SVG bar chart, with a group of bars for each route. */
import { figure } from "../published/figures.ts";
import { bottleneckOf, type Cell, cellsOf, type Results } from "./results.ts";
import { ROUTE_LABELS, ROWS } from "./rows.ts";

const [WIDTH, HEIGHT, MARGIN] = [680, 264, 14];
const [BASELINE, BAR_HEIGHT_MAX, BAR_GAP, GROUP_GAP] = [196, 124, 8, 18];
const LINE_HEIGHT = 16;
/** The chart has its own background, because a page's theme can differ from the color scheme that an image sees. */
const STYLE = [
  ".card{fill:#ffffff;stroke:#d0d7de}.bar{fill:#2f6fdb}text{fill:#1f2328}",
  "@media(prefers-color-scheme:dark){.card{fill:#161b22;stroke:#3d444d}.bar{fill:#6ca4f8}text{fill:#e6edf3}}",
].join("");

const text = (x: number, y: number, content: string, size = 13): string =>
  `<text x="${Math.round(x)}" y="${y}" font-size="${size}" text-anchor="middle">${content}</text>`;

const isHostBound = (cell: Cell): boolean => bottleneckOf(cell) === "host";
const MARKS: readonly (readonly [mark: string, appliesTo: (cell: Cell) => boolean, text: string])[] = [
  ["†", isHostBound, "The host was the bottleneck."],
  ["§", (cell) => !cell.isLevel, "The rate was still rising."],
];
const marksOf = (cell: Cell): string => MARKS.map(([mark, appliesTo]) => (appliesTo(cell) ? mark : "")).join("");

function barOf(cell: Cell, left: number, width: number, rateMax: number): string[] {
  const height = Math.ceil((BAR_HEIGHT_MAX * cell.perSecond) / rateMax);
  const [middle, top] = [left + width / 2, BASELINE - height];
  return [
    `<rect class="bar" x="${Math.round(left + BAR_GAP / 2)}" y="${top}" width="${Math.round(width - BAR_GAP)}" height="${height}"/>`,
    text(middle, top - 5, `${figure(cell.perSecond)}${marksOf(cell)}`, 12),
    text(middle, BASELINE + LINE_HEIGHT, `${cell.nodes}`, 12),
  ];
}

export function chartOf(results: Results): string {
  const rows = ROWS.filter((row) => row.load === "sessions" && cellsOf(results, row).length > 0);
  const all = rows.flatMap((row) => cellsOf(results, row));
  const rateMax = Math.max(...all.map(({ perSecond }) => perSecond));
  const groupWidth = (WIDTH - 2 * MARGIN) / rows.length;
  const groups = rows.flatMap((row, group) => {
    const [cells, left] = [cellsOf(results, row), MARGIN + group * groupWidth];
    const width = (groupWidth - GROUP_GAP) / cells.length;
    const lines = ROUTE_LABELS[row.route].split(/(?<=shared) /);
    return [
      ...cells.flatMap((cell, at) => barOf(cell, left + GROUP_GAP / 2 + at * width, width, rateMax)),
      ...lines.map((line, at) => text(left + groupWidth / 2, BASELINE + 6 + (2 + at) * LINE_HEIGHT, line)),
    ];
  });
  const title = "Sessions per second, by the number of nodes";
  const method =
    all[0] === undefined
      ? "No results are stored."
      : `Each node's main thread is limited to ${all[0].share} of a core.`;
  const notes = MARKS.flatMap(([mark, appliesTo, note]) => (all.some(appliesTo) ? `${mark} ${note}` : []));
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" font-family="Helvetica, Arial, sans-serif">`,
    `<title>${title}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="card" x="0.5" y="0.5" width="${WIDTH - 1}" height="${HEIGHT - 1}" rx="6"/>`,
    text(WIDTH / 2, 24, title, 15),
    text(WIDTH / 2, 42, [method, ...notes].join(" "), 12),
    ...groups,
    "</svg>\n",
  ].join("\n");
}
