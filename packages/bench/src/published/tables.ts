import { median } from "sherd/core/base";
import {
  factor,
  failureOf,
  figure,
  labelOf,
  loadsIn,
  meanRatioOf,
  medianOf,
  nameOf,
  PUBLISHED_SECTIONS,
  rateOf,
  ratioOf,
  spreadsOf,
  systemsOf,
} from "./figures.ts";
import type { WarmUp } from "./level.ts";
import {
  CURVE_WINDOW_SECONDS,
  type FailoverResult,
  type LoadResult,
  type Measurements,
  type Part,
  type Results,
  type Row,
  type Sample,
  SYSTEMS,
  type System,
  type Timing,
} from "./results.ts";

const REASON_CHARACTERS_MAX = 160;
const CURVE_SECONDS = [1, 2, 3, 4, 5, 7, 10, 15, 20, 30, 45, 60, 90];

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `|${cells.map((cell) => (cell ? ` ${cell} ` : " ")).join("|")}|`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

export const paragraphs = (...texts: readonly string[]): string => texts.filter((text) => text !== "").join("\n\n");
const headsOf = (systems: readonly System[]): string[] => systems.map((system) => nameOf(system, systems));
const inMs = (ms: number | undefined): string => (ms === undefined ? "" : `${figure(ms)} ms`);

function widestSpreadOf<M>(row: Row<M>, field: keyof M): string {
  const spreads = spreadsOf(row, field);
  return spreads.length === 0 ? "" : factor(Math.max(...spreads));
}

function reasonsOf(rows: readonly Row<unknown>[]): string {
  const quoted = (reason: string): string =>
    `\`${reason
      .replace(/[\s`]+/g, " ")
      .trim()
      .slice(0, REASON_CHARACTERS_MAX)}\``;
  return rows
    .flatMap(({ name, failures = {} }) =>
      Object.entries(failures).map(
        ([system, reason]) => `- "${name}" fails on ${SYSTEMS[system as System]}: ${quoted(reason)}`,
      ),
    )
    .join("\n");
}

/** The system with which sherd is compared. */
const controlOf = (systems: readonly System[]): System | undefined =>
  systems.find((system) => system !== "sherd" && system !== "oneShard");

/** The cluster that ratios describe: the recommended one, with one shard, if it was measured. */
const subjectOf = (systems: readonly System[]): System => (systems.includes("oneShard") ? "oneShard" : "sherd");

function ratesTable(loads: readonly LoadResult[]): string {
  if (loads.length === 0) return "";
  const systems = systemsOf(loads);
  const subject = subjectOf(systems);
  const control = controlOf(systems);
  const each = (load: LoadResult, field: keyof Sample, unit: string): string => {
    const values = systemsOf([load]).map((system) => medianOf(load, system, field));
    if (values.every((value) => value === undefined)) return "";
    return `${values.map((value) => (value === undefined ? "-" : figure(value))).join(" / ")} ${unit}`;
  };
  const rows = loads.map((load) => [
    load.name,
    ...systems.map((system) => rateOf(load, system)),
    ...(control ? [factor(ratioOf(load, subject, control))] : []),
    widestSpreadOf(load, "perSecond"),
    each(load, "cpuMicros", "µs"),
    each(load, "p99Ms", "ms"),
  ]);
  const ratio = control ? [`${SYSTEMS[subject]} / ${SYSTEMS[control]}`] : [];
  const head = ["", ...headsOf(systems), ...ratio, "spread", "CPU time per operation", "p99"];
  const rising = loads.flatMap(({ name, stillRising = [] }) =>
    stillRising.map((system) => `- The rate of "${name}" was still rising after the warm-up of ${SYSTEMS[system]}.`),
  );
  return paragraphs(table(head, rows), reasonsOf(loads), rising.join("\n"));
}

function curveTable(curve: WarmUp | undefined, title = "requests"): string {
  if (curve === undefined) return "";
  const { rates, isLevel } = curve;
  const final = median(rates.slice(-CURVE_WINDOW_SECONDS));
  const secondOf = (share: number): number => rates.findIndex((rate) => rate >= share * final) + 1;
  const seconds = CURVE_SECONDS.filter((second) => second <= rates.length);
  const shown = seconds.map((second) => figure(rates[second - 1] as number));
  return paragraphs(
    table(["second", ...seconds.map(String)], [[title, ...shown]]),
    isLevel
      ? `The rate levels off at ${figure(final)}/s. It first reaches half of that in second ${secondOf(0.5)}, and 90 % in second ${secondOf(0.9)}.`
      : `The rate was still rising after ${rates.length} s, at ${figure(final)}/s.`,
  );
}

function applicationsSummary(loads: readonly LoadResult[]): string {
  const [five, one] = [meanRatioOf(loads, "sherd"), meanRatioOf(loads, "oneShard")];
  if (five === undefined || one === undefined) return "";
  return [
    `Over all ${loads.length} application loads (geometric mean), sherd has ${factor(one)} of Valkey's rate with one shard, and ${factor(five)} with five.`,
    `One shard is ${factor(meanRatioOf(loads, "oneShard", "sherd"))} times as fast as five.`,
  ].join("\n");
}

function commandsTable(commands: readonly Row<Timing>[]): string {
  if (commands.length === 0) return "";
  const systems = systemsOf(commands);
  const cell = (row: Row<Timing>, system: System): string => {
    const tookMs = medianOf(row, system, "tookMs");
    return tookMs === undefined
      ? failureOf(row, system)
      : `${figure(tookMs)} / ${inMs(medianOf(row, system, "waitMs"))}`;
  };
  const rows = commands.map((row) => [
    row.name,
    ...systems.map((system) => cell(row, system)),
    inMs(medianOf(row, "sherd", "otherShardWaitMs")),
    widestSpreadOf(row, "tookMs"),
  ]);
  const sum = (system: System, field: keyof Timing): number =>
    commands.reduce((total, row) => total + (medianOf(row, system, field) ?? Number.NaN), 0);
  const subject = subjectOf(systems);
  const layout = subject === "oneShard" ? " with one shard" : "";
  const [took, wait] = (["tookMs", "waitMs"] as const).map((field) => sum(subject, field) / sum("valkey", field));
  const summary = `Together, the commands take ${factor(took)} times as long on sherd${layout} as on Valkey, and other clients wait ${factor(wait)} times as long.`;
  const head = ["", ...headsOf(systems), "wait in another shard", "spread"];
  return paragraphs(table(head, rows), Number.isNaN(took) ? "" : summary, reasonsOf(commands));
}

function costsTable(costs: NonNullable<Measurements["costs"]>): string {
  if (costs.length === 0) return "";
  const systems = systemsOf(costs);
  const rows = costs.map((row) => [
    row.name,
    ...systems.map((system) => inMs(medianOf(row, system, "cpuMs")) || failureOf(row, system)),
  ]);
  return paragraphs(table(["CPU time of JSON commands", ...headsOf(systems)], rows), reasonsOf(costs));
}

const gapsOf = ({ kills }: FailoverResult): number[] => kills.map(({ gapMs }) => gapMs);

function failoverTable(failovers: readonly FailoverResult[]): string {
  if (failovers.length === 0) return "";
  const rows = failovers.map((failover) => {
    const gaps = gapsOf(failover);
    return [failover.name, ...[median(gaps), Math.min(...gaps), Math.max(...gaps)].map(inMs), String(gaps.length)];
  });
  return table(["", "median", "shortest", "longest", "kills"], rows);
}

/** Formats the measurements of one part. */
export const reportOf = ({
  loads = [],
  commands = [],
  costs = [],
  failovers = [],
  curve,
  otherCurve,
}: Measurements): string =>
  paragraphs(
    ratesTable(loads.map((load) => ({ ...load, name: labelOf(load) }))),
    applicationsSummary(loads),
    curveTable(curve),
    curveTable(otherCurve, "requests, other build"),
    costsTable(costs),
    commandsTable(commands),
    failoverTable(failovers),
  );

function conditionsTable(parts: readonly [string, Part][]): string {
  const rows = parts.map(([name, { versions, machine, seconds, loads, commands }]) => [
    name,
    [...Object.entries(versions).map((version) => version.join(" ")), `Node ${machine.node}`].join(", "),
    `${machine.processors} cores (${machine.model})`,
    loads ? `${loads[0]?.rounds.length} of ${seconds} s` : String(commands?.[0]?.rounds.length ?? ""),
  ]);
  return table(["part", "versions", "machine", "rounds"], rows);
}

function agreement(loads: readonly LoadResult[]): string {
  const spreads = loads.flatMap((load) => spreadsOf(load, "perSecond"));
  if (spreads.length === 0) return "";
  return `A system's fastest and slowest rounds differ by a factor of ${factor(median(spreads))} in a typical test, and of ${factor(Math.max(...spreads))} in the noisiest one.`;
}

function headlineTable(loads: readonly LoadResult[]): string {
  const shown = loads.filter(({ isHeadline }) => isHeadline);
  const systems = systemsOf(shown);
  const rows = shown.map((load) => [labelOf(load), ...systems.map((system) => rateOf(load, system))]);
  return shown.length === 0 ? "" : table(["", ...headsOf(systems)], rows);
}

function headlines(results: Results): string {
  const parts = [results["applications"], results["failover"]].filter((part) => part !== undefined);
  const distinct = (values: readonly unknown[]): string => [...new Set(values)].join(" and ");
  const applications = loadsIn(results, "applications");
  const failover = results["failover"]?.failovers?.[0];
  return paragraphs(
    headlineTable(applications),
    applicationsSummary(applications),
    failover === undefined
      ? ""
      : `When a shard's leader is killed, the shard accepts writes again after ${inMs(median(gapsOf(failover)))} (the median of ${failover.kills.length} kills).`,
    `These figures are those of sherd ${distinct(parts.map(({ versions }) => versions["sherd"]))}. In each run, all nodes shared one machine's ${distinct(parts.map(({ machine }) => machine.processors))} cores with the load generator.`,
  );
}

/** The generated blocks of the pages, by the names in their markers. */
export function blocksOf(results: Results, chartFile: string): Record<string, string> {
  const parts = Object.entries(results);
  const applications = loadsIn(results, "applications");
  return {
    ...Object.fromEntries(PUBLISHED_SECTIONS.map((section) => [section, ratesTable(loadsIn(results, section))])),
    applications: paragraphs(applicationsSummary(applications), ratesTable(applications)),
    overview: `![The rates as fractions of Valkey's](${chartFile})`,
    conditions: paragraphs(conditionsTable(parts), agreement(loadsIn(results, ...PUBLISHED_SECTIONS))),
    curve: curveTable(results["curve"]?.curve),
    commands: commandsTable(results["commands"]?.commands ?? []),
    failover: failoverTable(results["failover"]?.failovers ?? []),
    headlines: headlines(results),
  };
}
