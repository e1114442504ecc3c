import { median } from "sherd/core/base";
import { factor, figure, geometricMean } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";

/** A sync takes this much longer on the slow disk, which resembles a cloud's network disk. */
export const SLOW_SYNC_MS = 1;

const DISKS = ["local", "slow"] as const;
type Disk = (typeof DISKS)[number];
const DISK_TITLES: Readonly<Record<Disk, string>> = { local: "local disk", slow: `syncs ${SLOW_SYNC_MS} ms slower` };

export interface Sample {
  readonly perSecond: number;
  readonly p99Ms: number | undefined;
  /** The CPU time per operation, in microseconds. */
  readonly nodesUs: number;
  readonly proxyUs: number;
  /** The commands per operation that the proxy has received. */
  readonly commands: number;
}

/** `wait` is Valkey with two replicas and `WAIT`, and `single` is Valkey without a replica. */
type System = "proxy" | "direct" | "wait" | "single";
export type Round = Readonly<Record<System, Sample>>;

const SYSTEM_TITLES: Readonly<Record<System, string>> = {
  proxy: "sherd through the proxy",
  direct: "sherd directly",
  wait: "Valkey with `WAIT`",
  single: "Valkey without a replica",
};
const SYSTEMS = Object.keys(SYSTEM_TITLES) as System[];

export interface Result {
  readonly name: string;
  readonly rounds: Readonly<Record<Disk, readonly Round[]>>;
}

/** Computes a figure from one round, in which all systems have had the same conditions. */
type Figure = (round: Round) => number;

const shareOf =
  (system: System): Figure =>
  (round) =>
    round[system].perSecond / round.wait.perSecond;
/** The CPU time of all the proxy's threads per command of a client, in microseconds. */
const commandUs: Figure = ({ proxy }) => proxy.proxyUs / proxy.commands;

const medianOf = ({ rounds }: Result, disk: Disk, of: Figure): number => median(rounds[disk].map(of));
const mediansOf = (results: readonly Result[], disk: Disk, of: Figure): number[] =>
  results.map((result) => medianOf(result, disk, of));

/** Returns the loads on which Valkey with `WAIT` is faster than the system, the widest gap first. */
const lostBy = (system: System, results: readonly Result[], disk: Disk): Result[] =>
  results
    .filter((result) => medianOf(result, disk, shareOf(system)) < 1)
    .toSorted((a, b) => medianOf(a, disk, shareOf(system)) - medianOf(b, disk, shareOf(system)));

function meansTable(results: readonly Result[]): string {
  const rows = SYSTEMS.map((system) => [
    SYSTEM_TITLES[system],
    ...DISKS.map((disk) => factor(geometricMean(mediansOf(results, disk, shareOf(system))))),
  ]);
  return table(["relative rate", ...DISKS.map((disk) => DISK_TITLES[disk])], rows);
}

function ratesTable(results: readonly Result[], disk: Disk): string {
  const rows = results.map((result) => {
    const rateOf = (system: System): string => {
      const rate = `${figure(medianOf(result, disk, (round) => round[system].perSecond))}/s`;
      return system === "proxy" || system === "direct"
        ? `${rate} (${factor(medianOf(result, disk, shareOf(system)))})`
        : rate;
    };
    const p99sMs = result.rounds[disk].flatMap(({ proxy }) => proxy.p99Ms ?? []);
    return [result.name, ...SYSTEMS.map(rateOf), p99sMs.length === 0 ? "" : `${figure(median(p99sMs))} ms`];
  });
  return table([DISK_TITLES[disk], ...Object.values(SYSTEM_TITLES), "p99 through the proxy"], rows);
}

function winsOf(results: readonly Result[], disk: Disk): string {
  const names = (some: readonly Result[]): string => some.map(({ name }) => `"${name}"`).join(", ");
  const lines = (["proxy", "direct"] as const).map((system) => {
    const lost = lostBy(system, results, disk);
    const won = results.filter((result) => !lost.includes(result));
    const where =
      lost.length <= won.length
        ? names(lost) || "no load"
        : `all loads${won.length > 0 ? ` except ${names(won)}` : ""}`;
    return `- Valkey with \`WAIT\` is faster than ${SYSTEM_TITLES[system]} on ${where}.`;
  });
  return lines.join("\n");
}

function costsTable(results: readonly Result[], peakMib: number): string {
  const row = (label: string, of: Figure, unit = ""): string[] => {
    const medians = mediansOf(results, "local", of);
    const format = unit === "" ? factor : figure;
    const range = `${format(Math.min(...medians))} to ${format(Math.max(...medians))}`;
    return [label, `${format(geometricMean(medians))}${unit} (${range})`];
  };
  return table(
    ["through the proxy, on the local disk", "geometric mean (range) of the loads"],
    [
      row("rate, as a share of the direct one", ({ proxy, direct }) => proxy.perSecond / direct.perSecond),
      row("nodes' CPU time per operation, as a factor", ({ proxy, direct }) => proxy.nodesUs / direct.nodesUs),
      row("proxy's CPU time per command", commandUs, " µs"),
      row("commands that one core of a proxy serves at that cost", (round) => 1e6 / commandUs(round), "/s"),
      ["proxy's peak RSS", `${Math.round(peakMib)} MiB`],
    ],
  );
}

export const reportOf = (results: readonly Result[], peakMib: number): string =>
  paragraphs(
    meansTable(results),
    ...DISKS.flatMap((disk) => [ratesTable(results, disk), winsOf(results, disk)]),
    costsTable(results, peakMib),
  );

export function headlineOf(results: readonly Result[]): string {
  const [local, slow] = [lostBy("proxy", results, "local"), lostBy("proxy", results, "slow")];
  const [worst] = slow;
  const most = worst === undefined ? "" : `, above all on "${worst.name}"`;
  return paragraphs(
    meansTable(results),
    `These are geometric means of ${results.length} loads. \`WAIT\` beats the proxy on ${local.length} locally, and on ${slow.length} with slower syncs${most}.`,
  );
}
