import { existsSync, readFileSync } from "node:fs";
import { cpus } from "node:os";

const STAT = "/proc/stat";
/** The first line of /proc/stat has these fields: user nice system idle iowait irq softirq steal. */
const STEAL = 7;
const FIELDS = 8;

export interface Machine {
  readonly processors: number;
  readonly model: string;
  readonly node: string;
  /** CPU steal time since this program started. See `StealTime`. */
  readonly stolenPercent: number | undefined;
}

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

const sinceStart = new StealTime();

/** Describes the host for a report. Call it once, at the end of the run. */
export function machine(): Machine {
  return {
    processors: cpus().length,
    model: cpus()[0]?.model ?? "unknown",
    node: process.versions.node,
    stolenPercent: sinceStart.takePercent(),
  };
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
  /** The unit of times in Linux's /proc. It is the same on all common systems. */
  const CLOCK_TICKS_PER_SECOND = 100;
  let ticks = 0;
  for (const id of processIds) {
    const fields = readFileSync(`/proc/${id}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks / CLOCK_TICKS_PER_SECOND;
}

/** Formats `machine()` as the last line of a report. */
export function machineLine(): string {
  const { processors, model, node, stolenPercent } = machine();
  const stolen = `CPU steal ${stolenPercent ?? "?"} %`;
  return `${processors} processors (${model}), Node ${node}; ${stolen}\n`;
}
