/**
 * Runs redis-benchmark (Debian: redis-tools) against the cluster ports of three nodes on this host. The cluster has 5
 * shards × 3 replicas, and syncs every write on a quorum. The same run measures the disk's sync latency as a baseline.
 *
 *   npm run bench -- cluster [--scale 1] [--record FILE] [--data DIR]
 *
 * The load generator and the nodes share the CPUs, so the rates are those of the whole host. The nodes' CPU time is
 * also reported, because it is more stable than the rates on a shared host.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { machine } from "../machine.ts";
import { withCluster } from "../with-cluster.ts";
import { syncLatency } from "./disk.ts";
import { type Measured, redisBenchmark, type Series } from "./redis-benchmark.ts";

const { values } = parseArgs({
  options: {
    scale: { type: "string", default: "1" },
    record: { type: "string" },
    data: { type: "string" },
  },
});

/** redis-benchmark finishes on 250 ms ticks, so each series needs enough operations to keep that error small. */
const scale = Number(values.scale);
const many = (count: number): number => Math.max(1_000, Math.round(count * scale));
const SERIES: readonly Series[] = [
  { command: "set", connections: 1, pipeline: 1, operations: many(8_000) },
  { command: "get", connections: 1, pipeline: 1, operations: many(40_000) },
  { command: "set", connections: 64, pipeline: 1, operations: many(300_000) },
  { command: "get", connections: 64, pipeline: 1, operations: many(600_000) },
  { command: "set", connections: 256, pipeline: 1, operations: many(400_000) },
  { command: "get", connections: 256, pipeline: 1, operations: many(800_000) },
  { command: "set", connections: 64, pipeline: 16, operations: many(1_000_000) },
  { command: "get", connections: 64, pipeline: 16, operations: many(3_000_000) },
];

const startedMs = performance.now();
await withCluster({ directory: values.data }, async (cluster) => {
  const readyMs = Math.round(performance.now() - startedMs);
  // Warm up. These runs include JIT compilation and are not counted.
  for (const command of ["set", "get"] as const) {
    await redisBenchmark(cluster, { command, connections: 64, pipeline: 1, operations: many(200_000) }, "one per slot");
  }
  const before = await syncLatency(cluster.directory);
  const measured: Measured[] = [];
  for (const keys of ["one per slot", "100,000 random"] as const) {
    for (const series of SERIES) {
      const one = await redisBenchmark(cluster, series, keys);
      measured.push(one);
      process.stdout.write(`${row(one)}\n`);
    }
  }
  const after = await syncLatency(cluster.directory);
  const report = {
    when: new Date().toISOString(),
    machine: machine(),
    readyMs,
    fdatasyncMs: { before, after },
    measured,
  };
  process.stdout.write(`fdatasync of 160 appended bytes: p50 ${before.p50} ms before, ${after.p50} ms after\n`);
  process.stdout.write(`ready ${readyMs} ms after the start\n`);
  if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);
});

function row(one: Measured): string {
  const { series } = one;
  const name = `${series.command.toUpperCase()} ${series.connections} connections, pipeline ${series.pipeline}, ${one.keys}`;
  const cpu = `${one.nodeCpuMicrosPerOperation.toFixed(1)} µs of node CPU per command`;
  return `${name.padEnd(56)} ${String(Math.round(one.perSecond)).padStart(8)}/s  p50 ${one.p50Ms} ms  ${cpu}`;
}
