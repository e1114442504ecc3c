/** Generates the tables and the chart from the results. */
import { median } from "sherd/core/base";
import { factor, figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";
import { chartOf } from "./chart.ts";
import { LOAD_NAMES, LOADS, type LoadName } from "./loads.ts";
import { capacityOf, type Results, rateOf, type Sample, type ShapeResult, totalOf } from "./results.ts";

const CHART_LOADS: readonly LoadName[] = ["cluster", "sessions", "mixed", "mixed-slot", "mixed-second", "transactions"];

const labelOf = ({ kind, nodes, shards }: ShapeResult): string =>
  `${kind === "valkey" ? "Valkey, " : ""}${nodes} nodes, ${shards} ${shards === 1 ? "shard" : "shards"}`;

function shapesOf(results: Results, kind: ShapeResult["kind"]): ShapeResult[] {
  const shapes = Object.values(results).filter((shape) => shape.kind === kind);
  return shapes.sort((a, b) => a.nodes - b.nodes || a.shards - b.shards);
}

/** The estimate relative to that of the same system and load on three nodes with one shard. */
function gainOf(results: Results, shape: ShapeResult, name: LoadName): number | undefined {
  const base = shapesOf(results, shape.kind).find(({ nodes, shards }) => nodes === 3 && shards === 1)?.loads[name];
  const own = shape.loads[name];
  return base && own && capacityOf(totalOf(own.samples)) / capacityOf(totalOf(base.samples));
}

type Cell = (total: Sample, gain: number | undefined) => string;

const capacityCell: Cell = (total, gain) =>
  `${figure(capacityOf(total))}${gain === undefined ? "" : ` (${factor(gain)})`}`;
const rateCell: Cell = (total) => `${figure(rateOf(total))} / ${figure(total.p99Ms)}`;

/** Returns a table with a column for each shape of sherd. Valkey's figures are in the columns of the same shapes. */
function matrixOf(results: Results, corner: string, cell: Cell): string {
  const columns = shapesOf(results, "sherd");
  const rowOf = (kind: "sherd" | "valkey", name: LoadName): string[][] => {
    const cells = columns.map(({ nodes, shards }) => {
      const shape = shapesOf(results, kind).find((other) => other.nodes === nodes && other.shards === shards);
      const load = shape?.loads[name];
      return shape && load ? cell(totalOf(load.samples), gainOf(results, shape, name)) : "";
    });
    return cells.join("") === "" ? [] : [[`${kind === "valkey" ? "Valkey: " : ""}${LOADS[name].label}`, ...cells]];
  };
  const rows = LOAD_NAMES.flatMap((name) => [...rowOf("valkey", name), ...rowOf("sherd", name)]);
  return rows.length === 0 ? "" : table([corner, ...columns.map(labelOf)], rows);
}

function checkTable(results: Results): string {
  const rows = LOAD_NAMES.flatMap((name) =>
    shapesOf(results, "check").flatMap(({ nodes, loads: { [name]: load } }) => {
      if (load?.confined === undefined) return [];
      const [estimate, rate] = [capacityOf(totalOf(load.confined)), rateOf(totalOf(load.samples))];
      return [
        [LOADS[name].label, String(nodes), `${figure(estimate)}/s`, `${figure(rate)}/s`, factor(rate / estimate)],
      ];
    }),
  );
  const head = ["load", "nodes", "estimate on one core", "real rate on all cores", "real / estimate"];
  return rows.length === 0 ? "" : table(head, rows);
}

function errorsOf(results: Results): string {
  const lines = Object.values(results).flatMap((shape) =>
    LOAD_NAMES.flatMap((name) =>
      Object.entries(shape.loads[name]?.errors ?? {}).map(
        ([kind, count]) => `- ${labelOf(shape)}, "${LOADS[name].label}": ${count} operations failed with \`${kind}\`.`,
      ),
    ),
  );
  return lines.join("\n") || "No operation failed.";
}

function conditionsOf(results: Results): string {
  const shapes = Object.values(results);
  const distinct = (text: (shape: ShapeResult) => string): string => [...new Set(shapes.map(text))].join(" and ");
  const estimates = shapes.flatMap(({ loads }) => Object.values(loads).map(({ samples }) => samples.map(capacityOf)));
  if (estimates.length === 0) return "";
  const spreads = estimates.map((values) => Math.max(...values) / Math.min(...values));
  return [
    `The figures are those of ${distinct(({ version }) => version)}, on ${distinct(({ machine }) => `${machine.processors} cores (${machine.model}) with Node ${machine.node}`)}.`,
    `A load's highest and lowest estimates differ by a factor of ${factor(median(spreads))} in a typical test, and of ${factor(Math.max(...spreads))} in the noisiest one.`,
  ].join("\n");
}

/** The generated blocks of the page, by the names in their markers. */
export function capacityBlocksOf(results: Results, chartFile: string): Record<string, string> {
  return {
    chart: `![The estimated capacity, relative to three nodes with one shard](${chartFile})`,
    capacity: paragraphs(matrixOf(results, "estimated operations/s (factor)", capacityCell), conditionsOf(results)),
    rates: paragraphs(matrixOf(results, "real operations/s / p99 in ms", rateCell), errorsOf(results)),
    check: checkTable(results),
  };
}

export function capacityChartOf(results: Results): string {
  const panels = CHART_LOADS.map((name) => ({
    title: LOADS[name].label,
    bars: [...shapesOf(results, "sherd"), ...shapesOf(results, "valkey")].flatMap((shape) => {
      const gain = gainOf(results, shape, name);
      return gain === undefined ? [] : [{ label: labelOf(shape), gain, isPeer: shape.kind === "valkey" }];
    }),
  }));
  return chartOf(panels);
}
