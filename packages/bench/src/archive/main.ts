/**
 * Measures continuous backup to a directory. It needs Linux, and about five times the size in TMPDIR.
 *
 *   npm run bench -- archive [--only cost,replay,idle,memory] [--rounds 4] [--seconds 4] [--mib 5120]
 *
 *   cost    write rates and CPU time, in alternating rounds with and without the archiver
 *   replay  the lag under pipelined writes, and the time that their restore takes
 *   idle    CPU usage and written bytes while no client writes
 *   memory  peak memory of the archiver and of a restore, with a base of --mib and a tenth as much log
 */
import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { afterSeconds, cpuSecondsOf, memoryMib, type ProcessCluster } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { pipeline } from "../pipeline.ts";
import { factor, figure } from "../published/figures.ts";
import { withLoad } from "../redis/load.ts";
import { STRING_FILLING, STRING_TESTS, type Test } from "../redis/tests.ts";
import { withCluster } from "../with-cluster.ts";
import { Archiver } from "./archiver.ts";
import { sortedKeys } from "./sorted-keys.ts";

const MIB = 2 ** 20;
const KEYS = 100_000;
const CONNECTIONS = 64;
const WRITES = STRING_TESTS.filter(({ name }) => name.startsWith("SET"));
const WARM_UP_SECONDS = 3;
const REPLAYED_SECONDS = 30;
const IDLE_SECONDS = 60;
/** Time for the work that follows a start. */
const SETTLE_MS = 15_000;
const LARGE_VALUE_BYTES = 16 * 1024;
const LARGE_VALUES_IN_FLIGHT = 64;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "cost,replay,idle,memory" },
    rounds: { type: "string", default: "4" },
    seconds: { type: "string", default: "4" },
    mib: { type: "string", default: "5120" },
    publish: { type: "string" },
  },
});
const output = new Output("archive", values.publish);
const rounds = wholeNumber("rounds", values.rounds, 1);
const seconds = wholeNumber("seconds", values.seconds, 1);
const mib = wholeNumber("mib", values.mib, 1);
/** Prints an item of a list. An indented line belongs to the item before it. */
const print = (line: string): void => output.print(line.replace(/^ */, "$&- "));

interface Rate {
  readonly perSecond: number;
  /** CPU time per write, in microseconds. */
  readonly nodesUs: number;
  readonly archiverUs: number;
}

function write(cluster: ProcessCluster, test: Test, forSeconds: number, archiver?: Archiver): Promise<Rate> {
  const own = archiver === undefined ? [] : [archiver.process.pid];
  return withLoad(cluster.firstNode.clusterPort, KEYS, 1, async (load) => {
    const [nodesBefore, archiverBefore] = [cpuSecondsOf(cluster.pids), cpuSecondsOf(own)];
    const { perSecond, operations } = await load.measure(test, CONNECTIONS, forSeconds);
    const nodesUs = ((cpuSecondsOf(cluster.pids) - nodesBefore) * 1e6) / operations;
    return { perSecond, nodesUs, archiverUs: ((cpuSecondsOf(own) - archiverBefore) * 1e6) / operations };
  });
}

async function cost(cluster: ProcessCluster): Promise<void> {
  await withLoad(cluster.firstNode.clusterPort, KEYS, 1, (load) => load.fill(STRING_FILLING, 1));
  for (const test of WRITES) await write(cluster, test, WARM_UP_SECONDS);
  const rows = WRITES.map((test) => ({ test, alone: [] as Rate[], archived: [] as Rate[] }));
  const writeAll = async (archiver?: Archiver): Promise<void> => {
    for (const { test, alone, archived } of rows)
      (archiver === undefined ? alone : archived).push(await write(cluster, test, seconds, archiver));
  };
  for (let round = 0; round < rounds; round += 1) {
    if (round % 2 === 0) await writeAll();
    await Archiver.during(cluster, writeAll);
    if (round % 2 === 1) await writeAll();
  }
  const of = (rates: Rate[], field: keyof Rate): string => figure(median(rates.map((rate) => rate[field])));
  for (const { test, alone, archived } of rows) {
    const ratios = archived.map(({ perSecond }, round) => perSecond / (alone[round] as Rate).perSecond);
    print(`${test.name}: ${of(alone, "perSecond")}/s alone, ${of(archived, "perSecond")}/s with the archiver`);
    print(`  ratio ${factor(median(ratios))} (rounds: ${ratios.map(factor).join(", ")})`);
    const both = `${of(archived, "nodesUs")} µs and the archiver's ${of(archived, "archiverUs")} µs`;
    print(`  CPU time per write: ${of(alone, "nodesUs")} µs alone, then ${both}`);
  }
}

/** The base is empty, so every restored key comes from the log. */
function replay(cluster: ProcessCluster): Promise<void> {
  const test = WRITES.at(-1) as Test;
  return Archiver.during(cluster, async (archiver) => {
    const { result, lag } = await archiver.lagDuring(() => write(cluster, test, REPLAYED_SECONDS));
    print(`${test.name}, for ${REPLAYED_SECONDS} s at ${figure(result.perSecond)}/s: ${lag}`);
    await printRestore(archiver);
  });
}

async function printRestore(archiver: Archiver): Promise<void> {
  const { keys, seconds: elapsed, cpuSeconds, peakMib } = await archiver.restore();
  print(`restore of all ${keys} keys: ${figure(elapsed)} s, CPU ${figure(cpuSeconds)} s, peak ${figure(peakMib)} MiB`);
}

/** Polls for new versions of files. An idle archiver replaces a file much less often than that. */
async function sizesWrittenTo(directory: string): Promise<number[]> {
  const [startMs, sizes] = [Date.now(), new Map<string, number>()];
  for (const isOver = afterSeconds(IDLE_SECONDS); !isOver(); await sleep(250)) {
    for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
      const file = statSync(join(directory, name), { throwIfNoEntry: false });
      if (file?.isFile() && file.size > 0 && file.mtimeMs > startMs)
        sizes.set(`${file.ino} ${file.mtimeMs}`, file.size);
    }
  }
  return [...sizes.values()];
}

async function idle(cluster: ProcessCluster): Promise<void> {
  const usage = async (pids: readonly number[]): Promise<string> => {
    const before = cpuSecondsOf(pids);
    await sleep(IDLE_SECONDS * 1_000);
    return `${figure(((cpuSecondsOf(pids) - before) * 100) / IDLE_SECONDS)} % of a core`;
  };
  await sleep(SETTLE_MS);
  print(`idle, alone: all nodes ${await usage(cluster.pids)}`);
  await Archiver.during(cluster, async ({ process: { pid }, destination }) => {
    await sleep(SETTLE_MS);
    const [nodes, own, sizes] = await Promise.all([usage(cluster.pids), usage([pid]), sizesWrittenTo(destination)]);
    print(`idle, archived: all nodes ${nodes}, the archiver ${own}`);
    print(`  ${sizes.length} writes, ${figure(sizes.reduce((sum, size) => sum + size, 0))} bytes in ${IDLE_SECONDS} s`);
  });
}

async function memory(cluster: ProcessCluster): Promise<void> {
  // Keys in the store's order save compactions. The values are hex digits, which compress by half.
  const store = (prefix: string, sizeMib: number): Promise<number> => {
    const keys = Math.ceil((sizeMib * MIB) / LARGE_VALUE_BYTES);
    const keyAt = sortedKeys(keys);
    const commandAt = (at: number) => ["SET", prefix + keyAt(at), randomBytes(LARGE_VALUE_BYTES / 2).toString("hex")];
    return pipeline(cluster.firstNode.respPort, keys, commandAt, (reply) => reply === "OK", LARGE_VALUES_IN_FLIGHT);
  };
  await store("base:", mib);
  const startMs = performance.now();
  await Archiver.during(cluster, async (archiver) => {
    const { pid } = archiver.process;
    const used = (): string => `CPU ${figure(cpuSecondsOf([pid]))} s, peak ${figure(memoryMib(pid, "VmHWM"))} MiB`;
    print(`base of ${mib} MiB: ${figure((performance.now() - startMs) / 1_000)} s, ${used()}`);
    const { result, lag } = await archiver.lagDuring(() => store("log:", mib / 10));
    print(`log of ${mib / 10} MiB at ${figure((result * LARGE_VALUE_BYTES) / MIB)} MiB/s: ${lag}; in all ${used()}`);
    await printRestore(archiver);
  });
}

const PARTS = new Map(Object.entries({ cost, replay, idle, memory }));
for (const name of values.only.split(",")) {
  const part = PARTS.get(name);
  if (part === undefined) throw new RangeError(`--only takes ${[...PARTS.keys()].join(", ")}`);
  await withCluster({ nodes: part === memory ? 1 : 3 }, part);
}
output.finish();
