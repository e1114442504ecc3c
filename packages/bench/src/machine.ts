import { cpus } from "node:os";
import { StealTime } from "@sherd/testkit";

export interface Machine {
  readonly processors: number;
  readonly model: string;
  readonly node: string;
  /** CPU steal time since this program started. See `StealTime`. */
  readonly stolenPercent: number | undefined;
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

/** Formats `machine()` as the last line of a report. */
export function machineLine(): string {
  const { processors, model, node, stolenPercent } = machine();
  const stolen = `CPU steal ${stolenPercent ?? "?"} %`;
  return `${processors} processors (${model}), Node ${node}; ${stolen}\n`;
}
