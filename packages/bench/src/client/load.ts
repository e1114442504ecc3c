/**
 * node load.js LIBRARY PORT COMMAND CALLS SECONDS
 *
 * Runs a closed-loop load through one library, in its own process, and prints the result as JSON.
 */
import { GCProfiler, getHeapStatistics } from "node:v8";
import { afterSeconds, closedLoop, type LoadResult } from "@sherd/testkit";
import { LIBRARIES, type LibraryName } from "./libraries.ts";

export interface Load {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time of the client process. */
  readonly cpuMicrosPerCall: number;
  readonly bytesPerCall: number;
  readonly errors: number;
}

const KEYS = 10_000;
const VALUE = "v".repeat(80);
const WARM_UP_SECONDS = 1.5;

const [name, port, command, calls, seconds] = process.argv.slice(2) as [
  LibraryName,
  string,
  "get" | "set",
  string,
  string,
];
const library = await LIBRARIES[name](Number(port));
const keys = Array.from({ length: KEYS }, (_, at) => `bench:${at}`);
let [sent, errors] = [0, 0];
const countError = (): void => {
  errors += 1;
};

function callNext(): Promise<unknown> {
  sent += 1;
  const key = keys[sent % KEYS] as string;
  return (command === "get" ? library.get(key) : library.set(key, VALUE)).catch(countError);
}

const run = (forSeconds: number): Promise<LoadResult> => closedLoop(Number(calls), afterSeconds(forSeconds), callNext);

interface HeapUse {
  readonly usedHeapSize: number;
  readonly externalMemory: number;
}
const used = ({ usedHeapSize, externalMemory }: HeapUse): number => usedHeapSize + externalMemory;
const usedNow = (): number => {
  const { used_heap_size: usedHeapSize, external_memory: externalMemory } = getHeapStatistics();
  return used({ usedHeapSize, externalMemory });
};

await run(WARM_UP_SECONDS);
errors = 0;
const profiler = new GCProfiler();
profiler.start();
const cpuBefore = process.cpuUsage();
let held = usedNow();
const { count, perSecond, p50Ms, p99Ms } = await run(Number(seconds));
const cpu = process.cpuUsage(cpuBefore);
// The bytes allocated between two collections are the heap size before the second minus the size after the first.
let allocated = 0;
for (const { beforeGC, afterGC } of profiler.stop().statistics) {
  allocated += used(beforeGC.heapStatistics) - held;
  held = used(afterGC.heapStatistics);
}
allocated += usedNow() - held;
const measured: Load = {
  perSecond: (perSecond * (count - errors)) / count,
  p50Ms,
  p99Ms,
  cpuMicrosPerCall: (cpu.user + cpu.system) / count,
  bytesPerCall: allocated / count,
  errors,
};
process.stdout.write(`${JSON.stringify(measured)}\n`);
await library.close();
process.exit(0);
