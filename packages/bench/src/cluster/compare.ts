/**
 * Compares the cost of a command in two builds of sherd. Each runs as three nodes on this host, and redis-benchmark
 * loads them alternately. The order changes with each pair of runs, so that drift in the host's speed affects both
 * equally.
 *
 *   npm run bench -- compare --against DIR [--rounds 4] [--pairs 3] [--nodes 3] [--only "set 64"]
 *
 * DIR is another checkout, installed and built. Ratios are this build's value divided by the other's.
 */

import { join } from "node:path";
import { parseArgs } from "node:util";
import type { ProcessCluster } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { withCluster } from "../with-cluster.ts";
import { type Measured, redisBenchmark, type Series } from "./redis-benchmark.ts";

const { values } = parseArgs({
  options: {
    against: { type: "string" },
    rounds: { type: "string", default: "4" },
    pairs: { type: "string", default: "3" },
    nodes: { type: "string", default: "3" },
    only: { type: "string", default: "" },
  },
});
if (values.against === undefined) throw new RangeError("--against must be the directory of another build");
const against = values.against;
const rounds = wholeNumber("rounds", values.rounds, 1);
const pairs = wholeNumber("pairs", values.pairs, 1);
const nodes = wholeNumber("nodes", values.nodes, 1);

const ALL: readonly Series[] = [
  { command: "set", connections: 64, pipeline: 1, operations: 60_000 },
  { command: "get", connections: 64, pipeline: 1, operations: 120_000 },
  { command: "set", connections: 256, pipeline: 1, operations: 80_000 },
  { command: "set", connections: 64, pipeline: 16, operations: 300_000 },
  { command: "get", connections: 64, pipeline: 16, operations: 600_000 },
];
const chosen = ALL.filter((series) => nameOf(series).startsWith(values.only));
/** The first runs are discarded, because they include JIT compilation. */
const WARM_UPS = 3;

type Pair = readonly [ours: Measured, other: Measured];
const measured = new Map<Series, Pair[]>(chosen.map((series) => [series, []]));
for (let round = 0; round < rounds; round += 1) await measureRound(round);
for (const [series, found] of measured) process.stdout.write(`${row(series, found)}\n`);
process.stdout.write(`CPU steal ${machine().stolenPercent ?? "?"} %\n`);

/**
 * Each round starts new clusters. Leader placement and memory layout can make one cluster consistently slower than
 * another cluster of the same build.
 */
async function measureRound(round: number): Promise<void> {
  const cli = join(against, "packages/server/bin/sherd.cjs");
  const compare = async (ours: ProcessCluster, other: ProcessCluster): Promise<void> => {
    for (const [series, found] of measured) {
      const run = (cluster: ProcessCluster) => (): Promise<Measured> => redisBenchmark(cluster, series, "one per slot");
      for (let at = 0; at < WARM_UPS + pairs; at += 1) {
        const pair = await alternate(round + at, run(ours), run(other));
        if (at >= WARM_UPS) found.push(pair);
      }
    }
  };
  if (round % 2 === 0)
    await withCluster({ nodes }, (ours) => withCluster({ nodes, cli }, (other) => compare(ours, other)));
  else await withCluster({ nodes, cli }, (other) => withCluster({ nodes }, (ours) => compare(ours, other)));
}

/** Runs both functions in sequence. The parity of `turn` decides which runs first. */
async function alternate<T>(turn: number, ours: () => Promise<T>, other: () => Promise<T>): Promise<[T, T]> {
  if (turn % 2 === 0) {
    const first = await ours();
    return [first, await other()];
  }
  const first = await other();
  return [await ours(), first];
}

function nameOf(series: Series): string {
  return `${series.command} ${series.connections} x ${series.pipeline}`;
}

function row(series: Series, pairs: readonly Pair[]): string {
  const spread = (ratios: readonly number[]): string =>
    `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`;
  const cpu = pairs.map(([a, b]) => a.nodeCpuMicrosPerOperation / b.nodeCpuMicrosPerOperation);
  const rate = pairs.map(([a, b]) => a.perSecond / b.perSecond);
  const micros = median(pairs.map(([a]) => a.nodeCpuMicrosPerOperation)).toFixed(1);
  return `${nameOf(series).padEnd(12)} CPU per command ${spread(cpu)}, now ${micros} µs; rate ${spread(rate)}`;
}
