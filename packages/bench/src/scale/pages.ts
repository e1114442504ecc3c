/** Generates the tables from the results. */
import { median } from "sherd/core/base";
import { factor, figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";
import { LOAD_NAMES, LOADS } from "./loads.ts";
import { capacityOf, type Results, rateOf, type ShapeResult, totalOf } from "./results.ts";

const labelOf = ({ nodes, shards }: ShapeResult): string =>
  `${nodes} nodes, ${shards} ${shards === 1 ? "shard" : "shards"}`;

function shapesOf(results: Results, kind: ShapeResult["kind"]): ShapeResult[] {
  const shapes = Object.values(results).filter((shape) => shape.kind === kind);
  return shapes.sort((a, b) => a.nodes - b.nodes || a.shards - b.shards);
}

function capacityTable(results: Results): string {
  const shapes = shapesOf(results, "sherd");
  const rows = LOAD_NAMES.flatMap((name) => {
    const cells = shapes.map(({ loads: { [name]: load } }) =>
      load ? `${figure(capacityOf(totalOf(load.samples)))}/s` : "",
    );
    return cells.join("") === "" ? [] : [[LOADS[name].label, ...cells]];
  });
  return rows.length === 0 ? "" : table(["estimate", ...shapes.map(labelOf)], rows);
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

function errorsOf(shapes: readonly ShapeResult[]): string {
  const lines = shapes.flatMap((shape) =>
    LOAD_NAMES.flatMap((name) =>
      Object.entries(shape.loads[name]?.errors ?? {}).map(
        ([kind, count]) => `- ${labelOf(shape)}, "${LOADS[name].label}": ${count} operations failed with \`${kind}\`.`,
      ),
    ),
  );
  return lines.join("\n");
}

function conditionsOf(shapes: readonly ShapeResult[]): string {
  const distinct = (text: (shape: ShapeResult) => string): string => [...new Set(shapes.map(text))].join(" and ");
  const estimates = shapes.flatMap(({ loads }) => Object.values(loads).map(({ samples }) => samples.map(capacityOf)));
  if (estimates.length === 0) return "";
  const spreads = estimates.map((values) => Math.max(...values) / Math.min(...values));
  return [
    `Measured with ${distinct(({ version, machine }) => `${version}, Node ${machine.node}, on ${machine.processors} cores (${machine.model})`)}.`,
    `A load's samples differ by a factor of ${factor(median(spreads))} in a typical test, and of ${factor(Math.max(...spreads))} at most.`,
  ].join("\n");
}

/** The generated blocks of the page, by the names in their markers. */
export function capacityBlocksOf(results: Results): Record<string, string> {
  const notesOn = (shapes: readonly ShapeResult[]): string => paragraphs(errorsOf(shapes), conditionsOf(shapes));
  return {
    capacity: paragraphs(capacityTable(results), notesOn(shapesOf(results, "sherd"))),
    check: paragraphs(checkTable(results), notesOn(shapesOf(results, "check"))),
  };
}
