/**
 * Loads far more data than fits into memory into one sherd node, and then into Kvrocks. Prints a Markdown table of
 * sustained writes, restarts, cold reads, disk space and memory. docs/run/performance.md describes the method.
 *
 *   npm run bench -- large [--gb 10] [--memory-mib 1024] [--only sherd|kvrocks]
 *                          [--beside OTHER_BUILD] [--publish large]
 *
 * The data is in the temporary directory (TMPDIR), which must be on a disk.
 * An error reply or a wrong value fails the run. It runs only on Linux.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type LatencySummary, memoryMib } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { otherBuild } from "../published/programs.ts";
import { DataSet, scramble } from "./data-set.ts";
import { diskBytesIn, dropFromPageCache, readBytesOf, writtenBytesOf } from "./files.ts";
import { firstReplyMs } from "./first-reply.ts";
import { load, readKeys } from "./loads.ts";
import { kvrocks, type Server, sherd } from "./servers.ts";

const { values } = parseArgs({
  options: {
    gb: { type: "string" },
    "memory-mib": { type: "string" },
    beside: { type: "string" },
    only: { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("large", values.publish);

/** Cold reads take this share of the keys, so that few of them find a block that an earlier one has cached. */
const READ_SHARE = 0.01;
/** Before them, this many reads of other keys let V8 compile the code, as it has in a server that has been running. */
const WARM_UP_READS = 50_000;
/** This many of the last keys are checked after the crash. */
const LAST_KEYS = 10_000;
/** A node begins its background work 10 seconds after its start. */
const BACKGROUND_WORK_AFTER_MS = 10_000;
/** Background work has ended when the server reads less than QUIET_BYTES in this time. */
const QUIET_MS = 4_000;
const QUIET_BYTES = 1_000_000;

const rounded = (number: number): string => number.toLocaleString("en-US", { maximumSignificantDigits: 3 });
const waits = ({ p99Ms, maxMs }: LatencySummary): string => `${rounded(p99Ms)} / ${rounded(maxMs)} ms`;

const beside = otherBuild(values.beside);
const bytes = Number(values.gb ?? "10") * 1e9;
// A smaller data set would have fewer than LAST_KEYS keys.
if (!(Number.isFinite(bytes) && bytes >= 3e7)) throw new RangeError("--gb must be a number of at least 0.03");
const budgetMib = wholeNumber("memory-mib", values["memory-mib"] ?? "1024", 1);
const data = new DataSet(bytes);

await compareSystems();

async function compareSystems(): Promise<void> {
  const systems = Object.entries({ sherd, kvrocks })
    .filter(([name]) => name === (values.only ?? name))
    .map(([, create]) => create(budgetMib));
  if (systems.length === 0) throw new RangeError("--only must be sherd or kvrocks");
  if (beside !== undefined) systems.push(sherd(budgetMib, beside));

  const rows = new Map<string, string[]>();
  for (const system of systems) {
    const directory = mkdtempSync(join(tmpdir(), "sherd-large-"));
    const report = (row: string, cell: string): void => {
      process.stderr.write(`${system.title}, ${row}: ${cell}\n`);
      rows.set(row, [...(rows.get(row) ?? []), cell]);
    };
    try {
      await system.run(directory, (server) => measure(server, report));
    } finally {
      rmSync(directory, { recursive: true });
    }
  }
  const titles = systems.map(({ title }) => title);
  output.print(`| | ${titles.join(" | ")} |\n|---|${"---|".repeat(titles.length)}`);
  for (const [row, cells] of rows) output.print(`| ${row} | ${cells.join(" | ")} |`);
  output.print(
    `\nThe data set has ${rounded(data.keys)} keys, with ${bytes / 1e9} GB of values. The budget is ${budgetMib} MiB.`,
  );
  output.finish(titles.filter((title) => title !== "sherd"));
}

async function measure(server: Server, report: (row: string, cell: string) => void): Promise<void> {
  const { port, directory } = server;
  const rate = (keys: number): string => `${rounded(keys)} keys/s (${rounded((keys * bytes) / data.keys / 1e6)} MB/s)`;
  let peakMib = 0;
  const notePeak = (): number => (peakMib = Math.max(peakMib, memoryMib(server.pid(), "VmHWM")));

  const loaded = await load(port, data);
  report("writes, whole load", rate(loaded.keysPerSecond));
  report("writes, last tenth", rate(loaded.lastTenthKeysPerSecond));
  report("wait of a write, p99 / longest", waits(loaded.writes));
  report("wait of a read during the load, p99 / longest", waits(loaded.reads));
  report("written to disk during the load", `${rounded(writtenBytesOf(server.pid()) / 1e9)} GB`);

  notePeak();
  await server.kill();
  report("restart after `kill -9` at the end of the load", `${rounded(await startCold(server))} s`);
  await readKeys(port, data, LAST_KEYS, (n) => data.keys - n);
  await backgroundWorkEnded(server);

  // No compaction is due at the second start.
  notePeak();
  await server.kill();
  report("disk space once compactions have ended", `${rounded(diskBytesIn(directory) / 1e9)} GB`);
  report("restart after `kill -9` when idle", `${rounded(await startCold(server))} s`);
  await backgroundWorkEnded(server);

  const count = data.keys * READ_SHARE;
  await readKeys(port, data, Math.min(WARM_UP_READS, 5 * count), (n) => scramble(Math.ceil(count) + n) % data.keys);
  dropFromPageCache(directory);
  const reads = await readKeys(port, data, count, (n) => scramble(n) % data.keys);
  report("cold reads", `${rounded(reads.perSecond)} keys/s`);
  report("peak RSS", `${rounded(notePeak())} MiB`);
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
  for (;;) {
    const readBytes = readBytesOf(server.pid());
    await sleep(QUIET_MS);
    if (readBytesOf(server.pid()) - readBytes < QUIET_BYTES) return;
  }
}
