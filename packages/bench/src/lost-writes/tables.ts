import { median } from "sherd/core/base";
import { type Conditions, conditionsOf } from "../pages/reports.ts";
import { figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";
import { FAULTS, type FaultName } from "./faults.ts";
import { JOBS_PER_SECOND, type Outcome } from "./load.ts";
import { SYSTEMS, type SystemName } from "./systems.ts";

/** The runs of one system with one fault. The lists have an element for each run, and the numbers are totals. */
export interface Summary {
  readonly acknowledged: number;
  readonly lost: readonly number[];
  readonly doubled: number;
  readonly errors: number;
  readonly pausesMs: readonly number[];
}

/** A system can be measured again by itself, so it records its own conditions. */
interface SystemResult extends Conditions {
  readonly faults: Readonly<Partial<Record<FaultName, Summary>>>;
}

/** The content of `packages/bench/results/lost-writes.json`. */
export type Results = Readonly<Partial<Record<SystemName, SystemResult>>>;

/** The README compares Valkey at its best with the recommended setup. */
const HEADLINE_SYSTEMS: readonly SystemName[] = ["valkey", "wait", "proxy"];
const SYSTEM_NAMES = Object.keys(SYSTEMS) as SystemName[];
const FAULT_NAMES = Object.keys(FAULTS) as FaultName[];

const count = (value: number): string => value.toLocaleString("en-US");
const seconds = (ms: number): string => figure(ms / 1_000);
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const summaryOf = (runs: readonly Outcome[]): Summary => ({
  acknowledged: sum(runs.map((run) => run.acknowledged)),
  lost: runs.map((run) => run.lost),
  doubled: sum(runs.map((run) => run.doubled)),
  errors: sum(runs.map((run) => run.errors)),
  pausesMs: runs.map((run) => run.pauseMs),
});

/** The manual's table has a row for each fault and system that have runs. */
export function fullTable(results: Results): string {
  const rows = FAULT_NAMES.flatMap((fault) =>
    SYSTEM_NAMES.flatMap((system) => {
      const summary = results[system]?.faults[fault];
      if (summary === undefined) return [];
      const { acknowledged, lost, doubled, errors, pausesMs } = summary;
      const figures = [count(acknowledged), lost.map(count).join(" / "), count(doubled), count(errors)];
      return [[FAULTS[fault].title, SYSTEMS[system].title, ...figures, `${pausesMs.map(seconds).join(" / ")} s`]];
    }),
  );
  return table(["the leader", "system", "acknowledged", "lost in each run", "doubled", "errors", "pauses"], rows);
}

/** The README's table has the totals and the median pause. */
export function headlineOf(results: Results): string {
  const cellOf = (summary: Summary | undefined): string => {
    if (summary === undefined) return "";
    const { lost, doubled, pausesMs } = summary;
    const loss = sum(lost) === 0 ? "0 lost" : `**${count(sum(lost))} lost**`;
    return [loss, ...(doubled === 0 ? [] : [`${count(doubled)} doubled`]), `${seconds(median(pausesMs))} s`].join(", ");
  };
  const rows = FAULT_NAMES.map((fault) => [
    FAULTS[fault].title,
    ...HEADLINE_SYSTEMS.map((system) => cellOf(results[system]?.faults[fault])),
  ]);
  const runs = new Set(HEADLINE_SYSTEMS.flatMap((system) => results[system]?.faults.kill?.lost.length ?? []));
  return paragraphs(
    table(["the leader", ...HEADLINE_SYSTEMS.map((system) => SYSTEMS[system].title)], rows),
    `A cell has the total of ${[...runs].join(" or ")} runs at ${JOBS_PER_SECOND} writes a second, and the median pause.`,
  );
}

/** The generated blocks of the pages, by the names in their markers. */
export function lostWritesBlocksOf(results: Results): Record<string, string> {
  const conditions = [...new Set(Object.values(results).map(conditionsOf))];
  const isMeasured = conditions.length > 0;
  return {
    "lost-writes": isMeasured ? paragraphs(fullTable(results), conditions.join("\n")) : "",
    "lost-writes-headline": isMeasured ? headlineOf(results) : "",
  };
}
