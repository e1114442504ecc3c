import { factor, figure, geometricMean } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import { INPUTS, INTERFACES, idOf, type Label } from "./case.ts";
import type { Cost } from "./measure.ts";

export interface Result extends Label {
  readonly own: Cost;
  /** The cost on Valkey or on the other build, if that has the feature. */
  readonly control: Cost | undefined;
}

const ratioOf = ({ own, control }: Result, field: keyof Cost): number | undefined =>
  control && own[field] / control[field];
const escaped = (text: string): string => text.replaceAll("|", "\\|");

/** The cases without a ratio come last, the most expensive first. */
const worstFirst = (results: readonly Result[]): Result[] =>
  results.toSorted((a, b) => (ratioOf(b, "cpuUs") ?? 0) - (ratioOf(a, "cpuUs") ?? 0) || b.own.cpuUs - a.own.cpuUs);

export function casesTable(results: readonly Result[], controlName: string): string {
  const cells = (result: Result, field: keyof Cost): string[] => [
    ...[result.own, result.control].map((cost) => (cost === undefined ? "" : `${figure(cost[field])} µs`)),
    factor(ratioOf(result, field)),
  ];
  return table(
    ["case", "CPU time", controlName, "ratio", "wall time", controlName, "ratio"],
    worstFirst(results).map((result) => [escaped(idOf(result)), ...cells(result, "cpuUs"), ...cells(result, "wallUs")]),
  );
}

/** Has a row for each interface and kind of input, with the geometric means of its ratios. */
export function summaryTable(results: readonly Result[], controlName: string): string {
  const rows = Object.entries(INTERFACES).flatMap(([via, title]) =>
    Object.entries(INPUTS).flatMap(([input, label]) => {
      const rated = worstFirst(results.filter((one) => one.via === via && one.input === input && one.control));
      const [worst] = rated;
      if (worst === undefined) return [];
      const mean = (field: keyof Cost): string =>
        factor(geometricMean(rated.flatMap((one) => ratioOf(one, field) ?? [])));
      const highest = `${factor(ratioOf(worst, "cpuUs"))}: \`${escaped(worst.name)}\``;
      return [[`${title}, ${label}`, `${rated.length}`, mean("cpuUs"), mean("wallUs"), highest]];
    }),
  );
  return table(
    ["", "cases", `CPU time / ${controlName}`, `wall time / ${controlName}`, "highest ratio of CPU time"],
    rows,
  );
}
