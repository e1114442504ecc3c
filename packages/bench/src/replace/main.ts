/**
 * Simulates the loss of one node's disk in a three-node cluster under load. Measures the time from `sherd cluster
 * replace` until every shard has three replicas again, and client latency before, during and after.
 *
 *   npm run bench -- replace [--megabytes 1000] [--clients 16] [--record FILE] [--data DIR]
 */

import { renameSync, writeFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { Bystanders, type LatencySummary, type ProcessCluster, StealTime, sherd } from "@sherd/testkit";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { pipeline } from "../pipeline.ts";
import { syncLatency } from "../sync-latency.ts";
import { withCluster } from "../with-cluster.ts";
import { isFullyReplicated } from "./replication-status.ts";

const PHASE_MS = 10_000;
const POLL_MS = 200;
/** The node that loses its disk. The clients use node-1. */
const LOST = "node-2";
/** Each client has this many keys, so that it uses every shard. */
const CLIENT_KEYS = 64;
const VALUE_BYTES = 1_000;
const READS = 100_000;

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "1000" },
    clients: { type: "string", default: "16" },
    record: { type: "string" },
    data: { type: "string" },
  },
});
const megabytes = wholeNumber("megabytes", values.megabytes, 1);
const clients = wholeNumber("clients", values.clients, 1);
const keys = (megabytes * 1e6) / VALUE_BYTES;
/** Values are slices of this random data, so they are incompressible. */
const noise = crypto.getRandomValues(new Uint8Array(65_536));
const valueOf = (at: number): Uint8Array => {
  const from = Math.imul(at, 40_503) & 0x7fff;
  return noise.subarray(from, from + VALUE_BYTES);
};

const report = await withCluster({ directory: values.data }, measure);
if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);

async function measure(cluster: ProcessCluster): Promise<Record<string, unknown>> {
  const perSecond = await pipeline(
    cluster.firstNode.respPort,
    keys,
    (at) => ["SET", `data:${at}`, valueOf(at)],
    (reply) => reply === "OK",
  );
  print("load", `${megabytes} MB in ${keys} keys, ${perSecond}/s`);
  const others = new Bystanders([cluster.firstNode], clients, CLIENT_KEYS);
  const stolen = new StealTime();
  const phase = (what: string): LatencySummary & { readonly stolenPercent: number | undefined } => {
    const waits = { ...others.takeLatencies(), stolenPercent: stolen.takePercent() };
    const { count, p50Ms, p99Ms, maxMs, stolenPercent } = waits;
    print(
      what,
      `${count} writes and reads, p50 ${p50Ms} ms, p99 ${p99Ms} ms, max ${maxMs} ms; CPU steal ${stolenPercent} %`,
    );
    return waits;
  };
  // The nodes may still be flushing the loaded data.
  await pause(PHASE_MS);
  phase("warming up");
  await pause(PHASE_MS);
  const before = phase("before");

  await cluster.kill(LOST);
  renameSync(cluster.dataOf(LOST), `${cluster.dataOf(LOST)}.lost`);
  // As under a supervisor, the node waits for the operator instead of exiting.
  cluster.spawn(LOST, "--patient");
  const lostAt = performance.now();
  for (;;) {
    const { code, output } = await sherd("cluster", "replace", LOST, "--http-port", `${cluster.firstNode.httpPort}`);
    if (code === 0) break;
    if (performance.now() - lostAt > 6 * PHASE_MS) throw new Error(`the node could not be replaced: ${output}`);
    await pause(POLL_MS);
  }
  const acceptedAt = performance.now();
  const lost = phase("until replace was accepted");
  while (!(await isFullyReplicated(cluster.node(LOST)))) await pause(POLL_MS);
  const seconds = Number(((performance.now() - acceptedAt) / 1_000).toFixed(1));
  const meanwhile = phase("until all was replicated");
  print("three replicas again", `after ${seconds} s; p99 ${times(meanwhile, before)} times the baseline`);
  await pause(PHASE_MS);
  const after = phase("after");
  await others.stopAndCheck();

  const chosen = Uint32Array.from({ length: Math.min(READS, keys) }, () => Math.floor(Math.random() * keys));
  await pipeline(
    cluster.firstNode.respPort,
    chosen.length,
    (at) => ["GET", `data:${chosen[at]}`],
    (reply, at) => reply instanceof Uint8Array && Buffer.compare(reply, valueOf(chosen[at] as number)) === 0,
  );
  print("read back", `${chosen.length} keys, all as they were written`);
  return {
    when: new Date().toISOString(),
    machine: machine(),
    fdatasyncMs: await syncLatency(cluster.directory),
    megabytes,
    clients,
    load: { perSecond },
    seconds,
    p99Times: times(meanwhile, before),
    waits: { before, lost, meanwhile, after },
  };
}

function times(one: LatencySummary, other: LatencySummary): number {
  return Number((one.p99Ms / other.p99Ms).toFixed(2));
}

async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
}

function print(what: string, text: string): void {
  process.stdout.write(`${what.padEnd(28)} ${text}\n`);
}
