/** Reads process and CPU statistics from Linux's /proc. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";

const STAT = "/proc/stat";
/** The first line of /proc/stat has these fields: user nice system idle iowait irq softirq steal. */
const STEAL = 7;
const FIELDS = 8;
/** The unit of times in /proc. It is the same on all common systems. */
const CLOCK_TICKS_PER_SECOND = 100;
/** The positions of the user time in a process's `stat`, after its name. The system time follows each. */
const [OWN_TIMES, CHILDREN_TIMES] = [11, 13];

interface ProcessorTimes {
  readonly stolen: number;
  readonly all: number;
}

/**
 * Measures CPU steal time: the share of CPU time that the hypervisor gave to other virtual machines. Runs with
 * different steal times are not comparable, and high steal time raises all latencies.
 */
export class StealTime {
  #since: ProcessorTimes | undefined = processorTimes();

  /**
   * Returns the percentage since the last call or since construction, or undefined if the system does not report it.
   */
  takePercent(): number | undefined {
    const [since, now] = [this.#since, processorTimes()];
    this.#since = now;
    if (since === undefined || now === undefined) return undefined;
    return Number(((100 * (now.stolen - since.stolen)) / Math.max(1, now.all - since.all)).toFixed(1));
  }
}

function processorTimes(): ProcessorTimes | undefined {
  if (!existsSync(STAT)) return undefined;
  const line = readFileSync(STAT, "utf8").split("\n", 1)[0] ?? "";
  const times = line
    .trim()
    .split(/\s+/)
    .slice(1, 1 + FIELDS)
    .map(Number);
  return { stolen: times[STEAL] ?? 0, all: times.reduce((sum, time) => sum + time, 0) };
}

/** Returns the total CPU time of the processes and all their threads since they started, in seconds. */
export function cpuSecondsOf(processIds: readonly number[]): number {
  return processIds.reduce((sum, id) => sum + cpuSecondsIn(`/proc/${id}/stat`), 0);
}

/** Returns the CPU time of a process's main thread, in seconds. */
export function mainThreadCpuSeconds(processId: number = process.pid): number {
  return threadCpuSeconds(`/proc/${processId}/task/${processId}`);
}

/**
 * Returns the CPU time of a process's running threads in seconds, without those whose names end with `except`. It is more
 * precise than `cpuSecondsOf`.
 */
export function threadsCpuSeconds(processId: number, except?: string): number {
  return readdirSync(`/proc/${processId}/task`)
    .map((id) => `/proc/${processId}/task/${id}`)
    .filter((thread) => except === undefined || !readFileSync(`${thread}/comm`, "utf8").endsWith(`${except}\n`))
    .reduce((sum, thread) => sum + threadCpuSeconds(thread), 0);
}

/** Returns the CPU time of this process's children that have ended, in seconds. */
export function endedChildrenCpuSeconds(): number {
  return cpuSecondsIn("/proc/self/stat", CHILDREN_TIMES);
}

function threadCpuSeconds(thread: string): number {
  // The scheduler counts nanoseconds instead of clock ticks, but not every kernel reports them.
  if (!existsSync(`${thread}/schedstat`)) return cpuSecondsIn(`${thread}/stat`);
  return Number.parseInt(readFileSync(`${thread}/schedstat`, "utf8"), 10) / 1e9;
}

/** Returns how long a process's main thread has waited for a processor, or undefined if the system does not say. */
export function runQueueWaitMs(processId: number): number | undefined {
  try {
    return Number(readFileSync(`/proc/${processId}/schedstat`, "utf8").split(" ")[1]) / 1e6;
  } catch (error) {
    // The process may also have just exited.
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

function cpuSecondsIn(statFile: string, at: number = OWN_TIMES): number {
  const fields = readFileSync(statFile, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[at]) + Number(fields[at + 1])) / CLOCK_TICKS_PER_SECOND;
}

/** Returns a process's resident memory in MiB: the total, its peak, the anonymous part or the file-backed part. */
export function memoryMib(processId: number, field: "VmRSS" | "VmHWM" | "RssAnon" | "RssFile"): number {
  const path = `/proc/${processId}/status`;
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(readFileSync(path, "utf8"))?.[1];
  if (kib === undefined) throw new Error(`${path} does not report ${field}`);
  return Number(kib) / 1024;
}

/** Resets `VmHWM` to the process's current resident memory. */
export function resetPeakMemory(processId: number): void {
  writeFileSync(`/proc/${processId}/clear_refs`, "5");
}
