/**
 * node load.js LIBRARY PORT COMMAND CALLS SECONDS
 *
 * Runs a closed-loop load through one library, in its own process, and prints the result as JSON.
 */
import { createHistogram, performance } from "node:perf_hooks";
import { GCProfiler, getHeapStatistics } from "node:v8";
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
const histogram = createHistogram();
let errors = 0;

async function work(worker: number, untilMs: number): Promise<void> {
  for (let at = worker; ; at += 17) {
    const beganMs = performance.now();
    if (beganMs >= untilMs) return;
    const key = keys[at % KEYS] as string;
    try {
      await (command === "get" ? library.get(key) : library.set(key, VALUE));
      histogram.record(Math.max(1, Math.round((performance.now() - beganMs) * 1e6)));
    } catch {
      errors += 1;
    }
  }
}

const run = async (forSeconds: number): Promise<void> => {
  const untilMs = performance.now() + 1_000 * forSeconds;
  await Promise.all(Array.from({ length: Number(calls) }, (_, worker) => work(worker, untilMs)));
};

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
histogram.reset();
errors = 0;
const profiler = new GCProfiler();
profiler.start();
const cpuBefore = process.cpuUsage();
const beganMs = performance.now();
let held = usedNow();
await run(Number(seconds));
const tookMs = performance.now() - beganMs;
const cpu = process.cpuUsage(cpuBefore);
// The bytes allocated between two collections are the heap size before the second minus the size after the first.
let allocated = 0;
for (const { beforeGC, afterGC } of profiler.stop().statistics) {
  allocated += used(beforeGC.heapStatistics) - held;
  held = used(afterGC.heapStatistics);
}
allocated += usedNow() - held;
const measured: Load = {
  perSecond: histogram.count / (tookMs / 1_000),
  p50Ms: histogram.percentile(50) / 1e6,
  p99Ms: histogram.percentile(99) / 1e6,
  cpuMicrosPerCall: (cpu.user + cpu.system) / histogram.count,
  bytesPerCall: allocated / histogram.count,
  errors,
};
process.stdout.write(`${JSON.stringify(measured)}\n`);
await library.close();
process.exit(0);
