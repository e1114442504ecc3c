/**
 * Loads one node with keys of 30 to 40 bytes and values of 80 bytes. Measures its memory, and the time from kill -9
 * until it has restarted and served a write and a read.
 *
 *   npm run bench -- restart [--keys 5000000] [--record FILE] [--data DIR]
 */

import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { memoryMib, type ProcessCluster } from "@sherd/testkit";
import { syncLatency } from "../cluster/disk.ts";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { withCluster } from "../with-cluster.ts";
import { DataSet } from "./data-set.ts";
import { firstReplies, load, readRandomly } from "./pipeline.ts";

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "5000000" },
    record: { type: "string" },
    data: { type: "string" },
  },
});

const READS = 300_000;

interface Memory {
  readonly anonymousMiB: number;
  readonly filesMiB: number;
  /** The peak resident memory. */
  readonly peakMiB: number;
}

const keys = wholeNumber("keys", values.keys, 1);
const report = await withCluster({ directory: values.data, nodes: 1 }, (cluster) =>
  measure(cluster, new DataSet(keys)),
);
if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);

async function measure(cluster: ProcessCluster, set: DataSet): Promise<Record<string, unknown>> {
  const empty = print("empty", memory(cluster));
  const loadedPerSecond = await load(cluster.firstNode.respPort, set);
  print("load", `${keys} keys, ${loadedPerSecond}/s`);
  const loaded = print("after the load", memory(cluster));

  const killedAt = performance.now();
  const node = await cluster.restart("node-1");
  const first = await firstReplies(cluster.firstNode.respPort, set, killedAt);
  await node.ready;
  const readyAfterMs = readyAfter(cluster);
  print("kill -9 to the first write", `${first.writeMs} ms, to the first read ${first.readMs} ms`);
  print("according to the node", `ready after ${readyAfterMs} ms`);
  const restarted = print("after the restart", memory(cluster));

  const readsPerSecond = await readRandomly(cluster.firstNode.respPort, set, READS);
  print("random reads", `${READS}, ${readsPerSecond}/s`);
  const read = print("after the reads", memory(cluster));
  return {
    when: new Date().toISOString(),
    machine: machine(),
    fdatasyncMs: await syncLatency(cluster.directory),
    keys,
    load: { perSecond: loadedPerSecond, storeMiB: mebibytes(sizeOf(join(cluster.dataOf("node-1"), "store"))) },
    restart: { firstWriteMs: first.writeMs, firstReadMs: first.readMs, readyAfterMs },
    reads: { count: READS, perSecond: readsPerSecond },
    memory: { empty, loaded, restarted, read },
  };
}

function memory(cluster: ProcessCluster): Memory {
  const of = (field: "RssAnon" | "RssFile" | "VmHWM"): number =>
    Number(memoryMib(cluster.process("node-1").pid, field).toFixed(1));
  return { anonymousMiB: of("RssAnon"), filesMiB: of("RssFile"), peakMiB: of("VmHWM") };
}

/** Returns the startup time that the node logged for its last start, up to when all its shards had leaders. */
function readyAfter(cluster: ProcessCluster): number {
  const logged = [...cluster.log("node-1").matchAll(/is ready after (\d+) ms/g)].at(-1);
  if (logged === undefined) throw new Error("the node's log does not say when it was ready");
  return Number(logged[1]);
}

function sizeOf(directory: string): number {
  return readdirSync(directory).reduce((bytes, name) => bytes + statSync(join(directory, name)).size, 0);
}

function mebibytes(bytes: number): number {
  return Number((bytes / 1024 / 1024).toFixed(1));
}

function print<T extends string | Memory>(what: string, value: T): T {
  const text =
    typeof value === "string"
      ? value
      : `${value.anonymousMiB} MiB anonymous, ${value.filesMiB} MiB of files, peak ${value.peakMiB} MiB`;
  process.stdout.write(`${what.padEnd(28)} ${text}\n`);
  return value;
}
