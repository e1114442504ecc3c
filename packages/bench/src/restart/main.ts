/**
 * Loads one node with keys of 30 to 40 bytes and values of 80 bytes. Measures its memory, and the time from kill -9
 * until the launcher has restarted it and it has served a write and a read.
 *
 *   npm run bench -- restart [--keys 5000000] [--record FILE] [--data DIR]
 */

import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { LauncherCluster, memoryMib } from "@sherd/testkit";
import { syncLatency } from "../cluster/disk.ts";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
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
/** The launcher restarts a node without backoff only if the node has run for this long. */
const STABLE_UPTIME_MS = 10_000;

interface Memory {
  readonly anonymousMiB: number;
  readonly filesMiB: number;
  /** The peak resident memory. */
  readonly peakMiB: number;
}

const keys = wholeNumber("keys", values.keys, 1);
const cluster = await LauncherCluster.start({ data: values.data, nodes: 1 });
try {
  const report = await measure(new DataSet(keys));
  if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);
} finally {
  await cluster.stop();
}

async function measure(set: DataSet): Promise<Record<string, unknown>> {
  const servingSince = performance.now();
  const empty = print("empty", memory());
  const loadedPerSecond = await load(cluster.respPort, set);
  print("load", `${keys} keys, ${loadedPerSecond}/s`);
  const loaded = print("after the load", memory());
  await new Promise((resolve) => setTimeout(resolve, STABLE_UPTIME_MS - (performance.now() - servingSince)));

  const killed = cluster.processId(1);
  const killedAt = performance.now();
  process.kill(killed, "SIGKILL");
  const first = await firstReplies(cluster.respPort, set, killedAt);
  const readyAfterMs = readyAfter();
  print("kill -9 to the first write", `${first.writeMs} ms, to the first read ${first.readMs} ms`);
  print("according to the node", `ready after ${readyAfterMs} ms`);
  const restarted = print("after the restart", memory());

  const readsPerSecond = await readRandomly(cluster.respPort, set, READS);
  print("random reads", `${READS}, ${readsPerSecond}/s`);
  const read = print("after the reads", memory());
  return {
    when: new Date().toISOString(),
    machine: machine(),
    fdatasyncMs: await syncLatency(cluster.data),
    keys,
    load: { perSecond: loadedPerSecond, storeMiB: mebibytes(sizeOf(join(cluster.directory(1), "store"))) },
    restart: { firstWriteMs: first.writeMs, firstReadMs: first.readMs, readyAfterMs },
    reads: { count: READS, perSecond: readsPerSecond },
    memory: { empty, loaded, restarted, read },
  };
}

function memory(): Memory {
  const of = (field: "RssAnon" | "RssFile" | "VmHWM"): number =>
    Number(memoryMib(cluster.processId(1), field).toFixed(1));
  return { anonymousMiB: of("RssAnon"), filesMiB: of("RssFile"), peakMiB: of("VmHWM") };
}

/** Returns the startup time that the node logged for its last start, up to when all its shards had leaders. */
function readyAfter(): number {
  const log = readFileSync(join(cluster.directory(1), "logs", "node.log"), "utf8");
  const logged = [...log.matchAll(/is ready after (\d+) ms/g)].at(-1);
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
