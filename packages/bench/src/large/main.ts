/**
 * Loads far more data than fits into memory into one sherd node, and then into Kvrocks. Prints a Markdown table of
 * sustained writes, restarts, cold reads, disk space and memory. docs/run/performance.md describes the method.
 *
 *   npm run bench -- large [--gb 10] [--memory-mib 1024] [--only sherd|kvrocks] [--batch 16]
 *                          [--uncompressed] [--random-values] [--beside OTHER_BUILD] [--publish NAME]
 *                          [--read-latency-us 1000 [--seconds 4]]
 *   npm run bench -- large --keys 100000,1000000 [--nodes 3] [--seconds 20] [--cache-mib N] [--kills 0]
 *
 * With --keys, it measures many small keys instead (many-keys.ts).
 * --beside also measures another build of sherd. With --read-latency-us, the load is followed by cold reads and writes
 * on the real disk and on one with that latency (slow-disk.c, which needs cc), instead of by restarts.
 * --batch is the number of keys in each MSET. The data is in the temporary directory (TMPDIR), which must be on a disk.
 * An error reply or a wrong value fails the run. It runs only on Linux.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { cpuSecondsOf, type LatencySummary, type LoadResult, memoryMib } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { otherBuild } from "../published/programs.ts";
import { withCluster } from "../with-cluster.ts";
import { DataSet, scramble } from "./data-set.ts";
import { diskBytesIn, dropFromPageCache, readBytesOf, writtenBytesOf } from "./files.ts";
import { firstReplyMs } from "./first-reply.ts";
import { ColdLoads, load, readKeys } from "./loads.ts";
import { measureManyKeys } from "./many-keys.ts";
import { kvrocks, type Server, sherd } from "./servers.ts";
import { SlowDisk } from "./slow-disk.ts";

const { values } = parseArgs({
  options: {
    gb: { type: "string" },
    "memory-mib": { type: "string" },
    beside: { type: "string" },
    "read-latency-us": { type: "string" },
    seconds: { type: "string" },
    only: { type: "string" },
    batch: { type: "string" },
    uncompressed: { type: "boolean" },
    "random-values": { type: "boolean" },
    keys: { type: "string" },
    nodes: { type: "string" },
    kills: { type: "string" },
    "cache-mib": { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("large", values.publish);

/** Cold reads take this share of the keys, so that few of them find a block that an earlier one has cached. */
const READ_SHARE = 0.01;
/** This many of the last keys are checked after the crash. */
const LAST_KEYS = 10_000;
/** A node begins its background work 10 seconds after its start. */
const BACKGROUND_WORK_AFTER_MS = 10_000;
/** Background work has ended when the server reads less than QUIET_BYTES in this time. */
const QUIET_MS = 4_000;
const QUIET_BYTES = 1_000_000;
const COLD_CONNECTIONS = 64;
/** Sustained writes beside cold reads have this many connections, and last this many times `--seconds`. */
const SUSTAINED_CONNECTIONS = 16;
const SUSTAINED_PERIODS = 4;

const rounded = (number: number): string => number.toLocaleString("en-US", { maximumSignificantDigits: 3 });
const waits = ({ p99Ms, maxMs }: LatencySummary): string => `${rounded(p99Ms)} / ${rounded(maxMs)} ms`;

const KEYS_OPTIONS = ["keys", "nodes", "kills", "cache-mib"];
const SHARED_OPTIONS = ["beside", "seconds", "memory-mib"];
const hasKeys = values.keys !== undefined;
const misplaced = Object.keys(values).find(
  (name) => !SHARED_OPTIONS.includes(name) && KEYS_OPTIONS.includes(name) !== hasKeys,
);
if (misplaced !== undefined) throw new RangeError(`--${misplaced} ${hasKeys ? "cannot be used with" : "needs"} --keys`);

const beside = otherBuild(values.beside);
const bytes = Number(values.gb ?? "10") * 1e9;
// A smaller data set would have fewer than LAST_KEYS keys.
if (!(Number.isFinite(bytes) && bytes >= 3e7)) throw new RangeError("--gb must be a number of at least 0.03");
const batchKeys = wholeNumber("batch", values.batch ?? "16", 1);
const budgetMib = wholeNumber("memory-mib", values["memory-mib"] ?? "1024", 1);
const seconds = wholeNumber("seconds", values.seconds ?? (hasKeys ? "20" : "4"), 1);
const latencyUs =
  values["read-latency-us"] === undefined ? 0 : wholeNumber("read-latency-us", values["read-latency-us"], 1);
const data = new DataSet(bytes, values["random-values"] ? "random" : "json");

await (values.keys === undefined ? compareSystems() : compareKeyCounts(values.keys));

async function compareKeyCounts(counts: string): Promise<void> {
  const sizes = counts.split(",").map((size) => wholeNumber("keys", size, 100));
  const plan = { sizes, seconds, kills: wholeNumber("kills", values.kills ?? "0", 0) };
  const nodes = wholeNumber("nodes", values.nodes ?? "3", 1);
  const args = (["cache-mib", "memory-mib"] as const).flatMap((name) =>
    values[name] === undefined ? [] : [`--${name}`, values[name]],
  );
  for (const { title, ...build } of [{ title: "sherd" }, ...(beside ? [beside] : [])]) {
    output.print(`\n${title}:\n`);
    await withCluster({ ...build, nodes, args }, (cluster) => measureManyKeys(cluster, plan, output));
  }
  output.finish();
}

async function compareSystems(): Promise<void> {
  const settings = { memoryMib: budgetMib, compresses: !values.uncompressed };
  const systems = Object.entries({ sherd, kvrocks })
    .filter(([name]) => name === (values.only ?? name))
    .map(([, create]) => create(settings));
  if (systems.length === 0) throw new RangeError("--only must be sherd or kvrocks");
  if (beside !== undefined) systems.push(sherd(settings, beside));

  const slowDisk = latencyUs === 0 ? undefined : new SlowDisk();
  if (slowDisk !== undefined) {
    process.env["LD_PRELOAD"] = slowDisk.library;
    process.once("exit", () => slowDisk.remove());
  }

  const rows = new Map<string, string[]>();
  for (const system of systems) {
    const directory = mkdtempSync(join(tmpdir(), "sherd-large-"));
    const report = (row: string, cell: string): void => {
      process.stderr.write(`${system.title}, ${row}: ${cell}\n`);
      rows.set(row, [...(rows.get(row) ?? []), cell]);
    };
    try {
      await system.run(directory, (server) =>
        slowDisk === undefined ? measure(server, report) : measureDisks(server, slowDisk, report),
      );
    } finally {
      rmSync(directory, { recursive: true });
    }
  }
  const titles = systems.map(({ title }) => title);
  output.print(`| | ${titles.join(" | ")} |\n|---|${"---|".repeat(titles.length)}`);
  for (const [row, cells] of rows) output.print(`| ${row} | ${cells.join(" | ")} |`);
  output.print(`\nThe data set has ${rounded(data.keys)} keys, with ${bytes / 1e9} GB of values.`);
  output.finish(titles.filter((title) => title !== "sherd"));
}

async function measure(server: Server, report: (row: string, cell: string) => void): Promise<void> {
  const { port, directory } = server;
  const rate = (keys: number): string => `${rounded(keys)} keys/s (${rounded((keys * bytes) / data.keys / 1e6)} MB/s)`;
  let peakMib = 0;
  const notePeak = (): number => (peakMib = Math.max(peakMib, memoryMib(server.pid(), "VmHWM")));

  const loaded = await load(port, data, batchKeys);
  report("writes, whole load", rate(loaded.keysPerSecond));
  report("writes, last tenth", rate(loaded.lastTenthKeysPerSecond));
  report("wait of a write, p99 / longest", waits(loaded.writes));
  report("wait of a read during the load, p99 / longest", waits(loaded.reads));
  report("CPU time of the load", `${rounded(cpuSecondsOf([server.pid()]))} s`);
  report("written to disk during the load", `${rounded(writtenBytesOf(server.pid()) / 1e9)} GB`);

  notePeak();
  await server.kill();
  report("restart after `kill -9` at the end of the load", `${rounded(await startCold(server))} s`);
  await readKeys(port, data, LAST_KEYS, (n) => data.keys - n);
  await backgroundWorkEnded(server);

  // No compaction is due at the second start, so it reads only what every start reads.
  notePeak();
  await server.kill();
  report("disk space once compactions have ended", `${rounded(diskBytesIn(directory) / 1e9)} GB`);
  report("restart after `kill -9` when idle", `${rounded(await startCold(server))} s`);
  await backgroundWorkEnded(server);
  report("read after that start", `${rounded(readBytesOf(server.pid()) / 1e6)} MB`);

  dropFromPageCache(directory);
  const reads = await readKeys(port, data, data.keys * READ_SHARE, (n) => scramble(n) % data.keys);
  report("cold reads", `${rounded(reads.perSecond)} keys/s`);
  report("wait of a cold read, p99 / longest", waits(reads));
  report("peak RSS", `${rounded(notePeak())} MiB`);
}

async function measureDisks(
  server: Server,
  disk: SlowDisk,
  report: (row: string, cell: string) => void,
): Promise<void> {
  const cell = (result: LoadResult, keys = 1): string => `${rounded(keys * result.perSecond)} keys/s, ${waits(result)}`;
  disk.setLatencyUs(0);
  await load(server.port, data, batchKeys);
  await readsEnded(server);
  const loads = new ColdLoads(server.port, data, batchKeys);
  for (const [name, us] of [
    ["fast", 0],
    ["slow", latencyUs],
  ] as const) {
    disk.setLatencyUs(us);
    for (const command of ["GET", "APPEND"] as const) {
      // The first run is a warm-up.
      await loads.run(command, COLD_CONNECTIONS, seconds / 4);
      report(`${name} disk, ${command}`, cell(await loads.run(command, COLD_CONNECTIONS, seconds)));
    }
  }
  const [reads, writes] = await Promise.all([
    loads.run("GET", COLD_CONNECTIONS, SUSTAINED_PERIODS * seconds),
    loads.run("MSET", SUSTAINED_CONNECTIONS, SUSTAINED_PERIODS * seconds),
  ]);
  report("slow disk, GET beside MSET", cell(reads));
  report("slow disk, MSET beside GET", cell(writes, batchKeys));
  report("slow disk, most reads at once", `${disk.concurrentReadsMax}`);
  report("peak RSS", `${rounded(memoryMib(server.pid(), "VmHWM"))} MiB`);
}

/** Starts the server with none of its data in the page cache. Returns the seconds until it has written and read. */
async function startCold(server: Server): Promise<number> {
  dropFromPageCache(server.directory);
  const sinceMs = performance.now();
  server.respawn();
  await firstReplyMs(server.port, ["SET", "restarted", "1"], sinceMs);
  return (await firstReplyMs(server.port, ["GET", data.key(0)], sinceMs)) / 1_000;
}

async function backgroundWorkEnded(server: Server): Promise<void> {
  await sleep(BACKGROUND_WORK_AFTER_MS);
  await readsEnded(server);
}

async function readsEnded(server: Server): Promise<void> {
  for (;;) {
    const readBytes = readBytesOf(server.pid());
    await sleep(QUIET_MS);
    if (readBytesOf(server.pid()) - readBytes < QUIET_BYTES) return;
  }
}
