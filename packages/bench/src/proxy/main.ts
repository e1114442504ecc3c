/**
 * Runs the application loads against one cluster, directly and through `sherd proxy` in turns.
 *
 *   npm run bench -- proxy [--shards 1] [--seconds 2] [--rounds 3] [--loads PREFIX,...] [--publish proxy]
 */
import { parseArgs } from "node:util";
import { cpuSecondsOf, memoryMib, type ProcessCluster, ProxyProcess } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { metricsAt } from "../metrics.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { PROXY_SHARE_LABEL } from "../pages/reports.ts";
import { APPLICATION_LOADS, type ApplicationLoad, fillSessions } from "../published/application-loads.ts";
import { factor, figure } from "../published/figures.ts";
import { untilLevel } from "../published/level.ts";
import { gatherLeaders } from "../published/sherd.ts";
import { table } from "../published/tables.ts";
import { withCluster } from "../with-cluster.ts";

const WARM_UP_WINDOW = 2;
const WARM_UP_SAMPLES_MAX = 12;

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "1" },
    seconds: { type: "string", default: "2" },
    rounds: { type: "string", default: "3" },
    loads: { type: "string", default: "" },
    publish: { type: "string" },
  },
});
const seconds = wholeNumber("seconds", values.seconds, 1);
const rounds = wholeNumber("rounds", values.rounds, 1);
const loads = APPLICATION_LOADS.filter(({ name }) => values.loads.split(",").some((prefix) => name.startsWith(prefix)));
const output = new Output("proxy", values.publish);

interface Sample {
  readonly perSecond: number;
  readonly p99Ms: number | undefined;
  /** The CPU time per operation, in microseconds. */
  readonly nodesUs: number;
  readonly proxyUs: number;
  /** The commands per operation that the proxy has received. */
  readonly commands: number;
}
type Round = readonly [direct: Sample, proxied: Sample];

async function measure(load: ApplicationLoad, cluster: ProcessCluster, proxy: ProxyProcess): Promise<Round[]> {
  const received = async (): Promise<number> =>
    (await metricsAt([proxy.httpPort as number]))("sherd_proxy_commands_total");
  const sample = async (port: number, seed: number, forSeconds = seconds): Promise<Sample> => {
    const receivedBefore = await received();
    const [nodes, own] = [cpuSecondsOf(cluster.pids), cpuSecondsOf([proxy.pid])];
    const { perSecond, p99Ms, operations } = await load.run(port, forSeconds, seed);
    const since = (pids: readonly number[], before: number): number =>
      ((cpuSecondsOf(pids) - before) * 1e6) / operations;
    const [nodesUs, proxyUs] = [since(cluster.pids, nodes), since([proxy.pid], own)];
    return { perSecond, p99Ms, nodesUs, proxyUs, commands: ((await received()) - receivedBefore) / operations };
  };
  const { respPort } = cluster.firstNode;
  for (const port of [respPort, proxy.port])
    await untilLevel(async () => (await sample(port, 0, seconds / 2)).perSecond, WARM_UP_WINDOW, WARM_UP_SAMPLES_MAX);
  const results: Round[] = [];
  for (let round = 1; round <= rounds; round += 1)
    results.push([await sample(respPort, round), await sample(proxy.port, round)]);
  return results;
}

const ratioOf = (results: readonly Round[], field: "perSecond" | "nodesUs"): number =>
  median(results.map(([direct, proxied]) => proxied[field] / direct[field]));

/** The CPU time of all the proxy's threads per command of a client, in microseconds. */
const commandUsOf = (results: readonly Round[]): number =>
  median(results.map(([, { proxyUs, commands }]) => proxyUs / commands));

const geometricMean = (numbers: readonly number[]): number =>
  Math.exp(numbers.reduce((sum, number) => sum + Math.log(number), 0) / numbers.length);

const meanAndRange = (numbers: readonly number[], unit: string): string =>
  `${figure(geometricMean(numbers))}${unit} (${figure(Math.min(...numbers))} to ${figure(Math.max(...numbers))}, depending on the load)`;

function rowOf(name: string, results: readonly Round[]): string[] {
  const middle = (side: 0 | 1, field: keyof Sample): string =>
    figure(median(results.map((round) => round[side][field] ?? 0)));
  const p99 = results[0]?.[0].p99Ms === undefined ? "" : `${middle(0, "p99Ms")} / ${middle(1, "p99Ms")} ms`;
  const rates = [`${middle(0, "perSecond")}/s`, `${middle(1, "perSecond")}/s`];
  const costs = [`${middle(1, "proxyUs")} µs`, `${figure(commandUsOf(results))} µs`];
  return [name, ...rates, p99, factor(ratioOf(results, "nodesUs")), ...costs];
}

await withCluster({ shards: wholeNumber("shards", values.shards, 1), preset: "redis" }, async (cluster) => {
  const { respPort } = cluster.firstNode;
  await fillSessions(respPort);
  // The proxy prefers a node that leads, so both paths then use the same one.
  await gatherLeaders(cluster, () => APPLICATION_LOADS[0].run(respPort, seconds / 2, 0));
  const proxy = await ProxyProcess.spawn(cluster, { http: true });
  try {
    await proxy.ready;
    const results = new Map<string, Round[]>();
    for (const load of loads) results.set(load.name, await measure(load, cluster, proxy));
    const mean = (field: "perSecond" | "nodesUs"): string =>
      factor(geometricMean(Array.from(results.values(), (each) => ratioOf(each, field))));
    const head = [
      "",
      "directly",
      "through the proxy",
      "p99",
      "nodes' CPU time, as a factor",
      "proxy's CPU time",
      "per command",
    ];
    process.stderr.write(
      `${table(
        head,
        Array.from(results, ([name, each]) => rowOf(name, each)),
      )}\n\n`,
    );
    const commandsUs = Array.from(results.values(), commandUsOf);
    const coreRates = commandsUs.map((us) => 1e6 / us);
    const rows = [
      [PROXY_SHARE_LABEL, mean("perSecond")],
      ["nodes' CPU time per operation, as a factor", mean("nodesUs")],
      ["proxy's CPU time per command", meanAndRange(commandsUs, " µs")],
      ["commands that one core of a proxy serves at that cost", meanAndRange(coreRates, "/s")],
      ["proxy's peak RSS", `${Math.round(memoryMib(proxy.pid, "VmHWM"))} MiB`],
    ];
    output.print(table(["", "result"], rows));
  } finally {
    await proxy.signal("SIGTERM");
  }
});
output.finish();
