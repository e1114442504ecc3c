/** Reads process and CPU statistics from Linux's /proc. */
import { readFileSync, writeFileSync } from "node:fs";

const KIB_PER_MIB = 1024;
/** The first line of /proc/stat has these fields: user nice system idle iowait irq softirq steal. */
const STEAL = 7;
const TIMES = 8;

/** Returns the peak resident memory of a process since the last `resetPeak`, in MiB. */
export function peakMib(pid: number): number {
  const kib = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return Math.round(Number(kib) / KIB_PER_MIB);
}

export function resetPeak(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** Returns the total CPU time and the steal time since boot, in clock ticks. */
export function processorTicks(): { readonly all: number; readonly stolen: number } {
  const [line = ""] = readFileSync("/proc/stat", "utf8").split("\n", 1);
  const times = line
    .trim()
    .split(/\s+/)
    .slice(1, 1 + TIMES)
    .map(Number);
  return { all: times.reduce((sum, time) => sum + time, 0), stolen: times[STEAL] ?? 0 };
}
