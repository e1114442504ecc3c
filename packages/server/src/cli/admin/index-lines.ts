import type { IndexReport } from "../../core/node/index.ts";
import { describeSize, formatNumber } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";

/** `--json` has all indexes, with their whole names. */
const INDEXES_SHOWN_MAX = 10;
const NAME_CHARACTERS_MAX = 48;

function nameOf({ name }: IndexReport): string {
  const characters = Array.from(name);
  return characters.length > NAME_CHARACTERS_MAX ? `${characters.slice(0, NAME_CHARACTERS_MAX).join("")}…` : name;
}

function stateOf({ replicas, building, failed, indexedShare }: IndexReport): string {
  const states = [
    ...(failed === 0 ? [] : [`FAILED on ${failed} of ${replicas} replicas`]),
    ...(building === 0 ? [] : [`building on ${building} of ${replicas} replicas, ${Math.floor(100 * indexedShare)}%`]),
  ];
  return states.length === 0 ? "ready" : states.join("; ");
}

const urgencyOf = ({ failed, building, failures }: IndexReport): number =>
  4 * Number(failed > 0) + 2 * Number(building > 0) + Number(failures > 0);

/** The indexes that need attention come first. */
export function indexTable(indexes: readonly IndexReport[]): string[] {
  const rows = indexes
    .toSorted((left, right) => urgencyOf(right) - urgencyOf(left) || right.bytes - left.bytes)
    .slice(0, INDEXES_SHOWN_MAX)
    .map((index) => [
      nameOf(index),
      formatNumber(index.documents),
      formatNumber(index.failures),
      describeSize(index.bytes),
      stateOf(index),
    ]);
  return [
    ...table([["INDEX", "DOCUMENTS", "FAILURES", "SIZE (all replicas)", "STATE"], ...rows]),
    ...(indexes.length > rows.length ? [`These are ${rows.length} of ${indexes.length} indexes.`] : []),
  ];
}

export const buildLines = (indexes: readonly IndexReport[]): string[] =>
  indexes
    .filter(({ building }) => building > 0)
    .slice(0, INDEXES_SHOWN_MAX)
    .map((index) => `Index ${nameOf(index)}: ${stateOf(index)}.`);
