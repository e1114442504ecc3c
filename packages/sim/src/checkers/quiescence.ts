import { Violation } from "../world/index.ts";
import { describe, type Operation } from "./history.ts";

/** A new cluster must have elected all its leaders by then, even with the slowest simulated engine. */
const BOOTSTRAP_MS_MAX = 8_000;
/** Well above the delay of a slow disk and a full queue, and well below the timeout for resending a lost message. */
export const FAULT_FREE_REPLY_MS_MAX = 1_500;

/**
 * Checks that, in a run without faults, every command gets a definite outcome promptly. The time before `startedMs`, at
 * which the new cluster had elected its leaders, does not count.
 */
export function checkFaultFreeLiveness(operations: readonly Operation[], startedMs: number): void {
  if (startedMs > BOOTSTRAP_MS_MAX) throw broken(`the bootstrap took ${startedMs.toFixed(0)} ms`);
  for (const operation of operations) {
    const { outcome, beganMs, endedMs } = operation;
    if (outcome === "unknown") throw broken(`its outcome is unknown: ${describe(operation)}`);
    if (endedMs - Math.max(beganMs, startedMs) > FAULT_FREE_REPLY_MS_MAX) {
      throw broken(`it took ${(endedMs - beganMs).toFixed(0)} ms: ${describe(operation)}`);
    }
  }
}

const broken = (detail: string): Violation =>
  new Violation("without faults every command gets a prompt, definite reply", detail);
