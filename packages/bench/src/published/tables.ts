import { median } from "sherd/core/base";
import { type LoadResult, type Results, type Sample, SECTIONS, type Section, type System } from "./results.ts";

/** The median over the rounds, or undefined if the system did not take part. */
function medianOf({ rounds }: LoadResult, system: System, field: keyof Sample): number | undefined {
  const values = rounds.flatMap((round) => round[system]?.[field] ?? []);
  return values.length === 0 ? undefined : median(values);
}

/** The median of the rounds' ratios to Valkey. Within a round, both systems have had the same conditions. */
export function ratioOf({ rounds }: LoadResult, system: System): number | undefined {
  const ratios = rounds.flatMap((round) => (round[system] ? round[system].perSecond / round.valkey.perSecond : []));
  return ratios.length === 0 ? undefined : median(ratios);
}

export function rateOf(load: LoadResult, system: System): string {
  const rate = medianOf(load, system, "perSecond");
  return rate === undefined ? "" : `${rate.toLocaleString("en-US")}/s`;
}

export const labelOf = ({ section, name }: LoadResult): string => `${SECTIONS[section]}: ${name}`;

/** The loads in the order of the sections. */
export const ordered = ({ loads }: Results): LoadResult[] =>
  Object.keys(SECTIONS).flatMap((section) => loads.filter((load) => load.section === section));

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `|${cells.map((cell) => (cell ? ` ${cell} ` : " ")).join("|")}|`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

function sectionTable(results: Results, section: Section): string {
  const loads = results.loads.filter((load) => load.section === section);
  const hasEtcd = loads.some((load) => ratioOf(load, "etcd") !== undefined);
  const systems: readonly System[] = hasEtcd ? ["sherd", "valkey", "etcd"] : ["sherd", "valkey"];
  const each = (load: LoadResult, field: keyof Sample, digits: number, unit: string): string =>
    `${systems.flatMap((system) => medianOf(load, system, field)?.toFixed(digits) ?? []).join(" / ")} ${unit}`;
  return table(
    ["", "sherd", "Valkey", ...(hasEtcd ? ["etcd"] : []), "sherd / Valkey", "CPU time per operation", "p99"],
    loads.map((load) => [
      load.name,
      ...systems.map((system) => rateOf(load, system)),
      ratioOf(load, "sherd")?.toFixed(2) ?? "",
      each(load, "cpuMicros", 1, "µs"),
      each(load, "p99Ms", section === "single" ? 2 : 1, "ms"),
    ]),
  );
}

const gapsOf = ({ kills }: Results["failovers"][number]): number[] => kills.map(({ gapMs }) => gapMs);
const inMs = (ms: number): string => `${Math.round(ms).toLocaleString("en-US")} ms`;

function failoverTable({ failovers }: Results): string {
  const rows = failovers.map((failover) => {
    const gaps = gapsOf(failover);
    return [failover.name, ...[median(gaps), Math.min(...gaps), Math.max(...gaps)].map(inMs), String(gaps.length)];
  });
  return table(["", "median", "shortest", "longest", "kills"], rows);
}

/** The highest of the rounds' ratios of sherd to Valkey, divided by the lowest. */
function spreadOf({ rounds }: LoadResult): number {
  const ratios = rounds.map(({ sherd, valkey }) => sherd.perSecond / valkey.perSecond);
  return Math.max(...ratios) / Math.min(...ratios);
}

function conditions({ versions, machine, seconds, loads }: Results): string {
  return [
    `These figures come from one run of sherd ${versions.sherd} on Node ${machine.node}, Valkey ${versions.valkey} and etcd ${versions.etcd}.`,
    `The machine has ${machine.processors} cores (${machine.model}). Each figure is the median of ${loads[0]?.rounds.length} rounds of ${seconds} s.`,
    `The measurements are noisy. Between rounds, the ratio of sherd's rate to Valkey's varies by a factor of ${median(loads.map(spreadOf)).toFixed(1)} in a typical test, and of ${Math.max(...loads.map(spreadOf)).toFixed(1)} in the noisiest one.`,
  ].join("\n");
}

function headlines(results: Results): string {
  const rows = ordered(results)
    .filter(({ isHeadline }) => isHeadline)
    .map((load) => [labelOf(load), rateOf(load, "sherd"), rateOf(load, "valkey"), rateOf(load, "etcd")]);
  const [failover] = results.failovers;
  return [
    `Each system runs in turn on one machine with ${results.machine.processors} cores, which its nodes share with the load generator. sherd has three nodes. Valkey ${results.versions.valkey} syncs every`,
    `write, but replicates it asynchronously. etcd ${results.versions.etcd}, like sherd, waits for a quorum.`,
    "",
    table(["", "sherd", "Valkey", "etcd"], rows),
    "",
    'The "one connection" rows have one request in flight. All other rows have 64 requests, or 64 pipelines, in flight. Valkey has no read',
    'leases, so its figure for "GET with read leases" is a second measurement of its ordinary GET.',
    "",
    `When a shard's leader is killed, the shard accepts writes again after ${inMs(median(failover ? gapsOf(failover) : []))} (the median of ${failover?.kills.length} kills).`,
  ].join("\n");
}

/** The generated parts of the pages, by the names in their markers. */
export function partsOf(results: Results, chartFile: string): Record<string, string> {
  const sections = Object.keys(SECTIONS) as Section[];
  return {
    ...Object.fromEntries(sections.map((section) => [section, sectionTable(results, section)])),
    overview: `${conditions(results)}\n\n![The rates of sherd and etcd as fractions of Valkey's](${chartFile})`,
    gathering: `It took ${results.gatheringSeconds.toFixed(1)} s of load until that node led all shards.`,
    failover: failoverTable(results),
    headlines: headlines(results),
  };
}

/** Replaces what stands between `<!-- generated: NAME -->` and `<!-- end -->`. */
export function fillPage(page: string, parts: Readonly<Record<string, string>>): string {
  return page.replace(
    /(<!-- generated: (\w+) -->)[^]*?(<!-- end -->)/g,
    (_, start: string, name: string, end: string) => {
      if (parts[name] === undefined) throw new RangeError(`there is no generated part named ${name}`);
      return `${start}\n\n${parts[name]}\n\n${end}`;
    },
  );
}
