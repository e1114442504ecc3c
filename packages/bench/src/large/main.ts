/**
 * Measures one node whose data is much larger than its memory budget: reads, writes, a restart and resident memory.
 *
 *   npm run bench -- large [--gb 20] [--memory-mib 4096] [--data DIR]
 *
 * The keys have 25 bytes and the values 2,000. A directory given with --data is kept, and a later run with the same
 * --gb reuses it. The report has CPU time and bytes per operation instead of rates, because those change little when
 * other programs compete for the host. Bytes are counted at system calls, whether or not the page cache serves them.
 * It runs only on Linux.
 */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { cpuSecondsOf, memoryMib, type ProcessCluster } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { pipeline } from "../pipeline.ts";
import { firstReplyMs } from "../restart/pipeline.ts";
import { clusterIdIn, withCluster } from "../with-cluster.ts";
import { bulkLoad } from "./bulk-load.ts";
import { SortedDataSet, VALUE_BYTES } from "./data-set.ts";

const { values } = parseArgs({
  options: {
    gb: { type: "string", default: "20" },
    "memory-mib": { type: "string", default: "4096" },
    data: { type: "string" },
  },
});

const READS = 50_000;
const WRITES = 150_000;
/** A node begins to load its key index, and to compact, 10 seconds after its start. */
const BACKGROUND_WORK_AFTER_MS = 12_000;
/** Background work has ended when the node reads less than QUIET_BYTES in this time. */
const QUIET_MS = 5_000;
const QUIET_BYTES = 1_000_000;

interface Usage {
  readonly cpuSeconds: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}
const NO_USAGE: Usage = { cpuSeconds: 0, readBytes: 0, writtenBytes: 0 };

const set = new SortedDataSet(Math.round((wholeNumber("gb", values.gb, 1) * 1e9) / VALUE_BYTES));
const directory = values.data ?? mkdtempSync(join(tmpdir(), "sherd-large-"));
const options = { directory, nodes: 1, shards: 1, args: ["--memory-mib", values["memory-mib"]] };
try {
  if (clusterIdIn(directory) === undefined) {
    // The first start creates an empty store, which is filled while the node is down.
    const data = await withCluster(options, async (cluster) => cluster.dataOf("node-1"));
    bulkLoad(join(data, "store"), set);
  }
  await withCluster(options, measure);
} finally {
  if (values.data === undefined) rmSync(directory, { recursive: true });
}

async function measure(cluster: ProcessCluster): Promise<void> {
  const port = cluster.firstNode.respPort;
  let before = NO_USAGE;
  const report = (phase: string, operations?: number): void => {
    const now = usageOf(cluster);
    const of = (field: keyof Usage): number => (now[field] - before[field]) / (operations ?? 1);
    const cost =
      operations === undefined
        ? `${of("cpuSeconds").toFixed(1)} s of CPU, ${(of("readBytes") / 2 ** 20).toFixed(0)} MiB read`
        : `${(of("cpuSeconds") * 1e6).toFixed(0)} us of CPU, ${(of("readBytes") / 1024).toFixed(1)} KiB read, ${(of("writtenBytes") / 1024).toFixed(1)} KiB written`;
    const [resident, peak] = (["VmRSS", "VmHWM"] as const).map((field) =>
      memoryMib(cluster.process("node-1").pid, field).toFixed(0),
    );
    process.stdout.write(`${phase.padEnd(28)} ${cost}; RSS ${resident} MiB, peak ${peak} MiB\n`);
    before = now;
  };
  await readRandomly(port, 1);
  report("start, to the first read");
  await sleep(BACKGROUND_WORK_AFTER_MS);
  await backgroundWorkEnded(cluster);
  report("loading the key index");
  await readRandomly(port, READS);
  report("first random reads, each", READS);
  await readRandomly(port, READS);
  report("further random reads, each", READS);
  await writeRandomly(port, WRITES);
  await backgroundWorkEnded(cluster);
  report("random writes, each", WRITES);
  // These writes are not flushed yet when the node is killed.
  await writeRandomly(port, 5_000);
  await cluster.restart("node-1");
  await firstReplyMs(port, ["SET", set.key(0), set.value(0)], 0);
  await readRandomly(port, 1);
  before = NO_USAGE;
  report("kill -9, to the first write");
}

function usageOf(cluster: ProcessCluster): Usage {
  const io = readFileSync(`/proc/${cluster.process("node-1").pid}/io`, "utf8");
  const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, "m").exec(io)?.[1]);
  return { cpuSeconds: cpuSecondsOf(cluster.pids), readBytes: field("rchar"), writtenBytes: field("wchar") };
}

async function backgroundWorkEnded(cluster: ProcessCluster): Promise<void> {
  for (;;) {
    const { readBytes } = usageOf(cluster);
    await sleep(QUIET_MS);
    if (usageOf(cluster).readBytes - readBytes < QUIET_BYTES) return;
  }
}

function randomKeys(count: number): (at: number) => number {
  const chosen = Array.from({ length: count }, () => Math.floor(Math.random() * set.keys));
  return (at) => chosen[at] as number;
}

function readRandomly(port: number, count: number): Promise<number> {
  const chosen = randomKeys(count);
  return pipeline(
    port,
    count,
    (at) => ["GET", set.key(chosen(at))],
    (reply, at) => reply instanceof Uint8Array && Buffer.compare(reply, set.value(chosen(at))) === 0,
  );
}

function writeRandomly(port: number, count: number): Promise<number> {
  const chosen = randomKeys(count);
  return pipeline(
    port,
    count,
    (at) => ["SET", set.key(chosen(at)), set.value(chosen(at))],
    (reply) => reply === "OK",
  );
}
