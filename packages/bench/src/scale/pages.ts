/** Generates the table from the results. */
import { factor, figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";
import { bottleneckOf, type Cell, cellsOf, type Results, sizesOf } from "./results.ts";
import { LOAD_LABELS, ROUTE_LABELS, ROWS } from "./rows.ts";

const NOTES: readonly (readonly [mark: string, appliesTo: (cell: Cell) => boolean, text: string])[] = [
  [
    "†",
    (cell) => bottleneckOf(cell) === "host",
    "The host, a proxy or the load generator was saturated, so the nodes may be able to serve more.",
  ],
  [
    "‡",
    (cell) => bottleneckOf(cell) === "latency",
    "Neither a node nor the host was saturated, so latency has limited the rate.",
  ],
  ["§", (cell) => !cell.isLevel, "The rate was still rising at the end of the warm-up."],
];

function rateOf(cell: Cell | undefined): string {
  if (cell === undefined) return "";
  const marks = NOTES.flatMap(([mark, appliesTo]) => (appliesTo(cell) ? mark : []));
  return [`${figure(cell.perSecond)}/s`, ...marks].join(" ");
}

const conditionsOf = ({ seconds, share, version, machine }: Cell): string =>
  `for at least ${seconds} s each at ${share} of a core per node, with sherd ${version}, Node ${machine.node}, on ${machine.processors} cores (${machine.model})`;

export function capacityBlockOf(results: Results): string {
  const all = Object.values(results);
  if (all.length === 0) return "";
  const sizes = sizesOf(all);
  const rows = ROWS.flatMap((row) => {
    const measured = cellsOf(results, row);
    if (measured.length === 0) return [];
    const cells = sizes.map((size) => measured.find(({ nodes }) => nodes === size));
    const [first, last] = [cells[0], cells.at(-1)];
    const growth = factor(first && last && last.perSecond / first.perSecond);
    return [[LOAD_LABELS[row.load], ROUTE_LABELS[row.route], ...cells.map(rateOf), growth]];
  });
  const head = ["load", "client", ...sizes.map((nodes) => `${nodes} nodes`)];
  return paragraphs(
    table([...head, `${sizes.at(-1)} / ${sizes[0]}`], rows),
    NOTES.flatMap(([mark, appliesTo, text]) => (all.some(appliesTo) ? `${mark} ${text}` : [])).join("\n"),
    `Measured ${[...new Set(all.map(conditionsOf))].join(", and ")}.`,
  );
}
