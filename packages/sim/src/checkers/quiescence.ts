import { Violation } from "../world/index.ts";
import { describe, type Operation } from "./history.ts";

/** The time that a new cluster is given to elect its leaders. */
const BEGINNING_MS = 5_000;
/** Well above the delay of a slow disk and a full queue, and well below the timeout for resending a lost message. */
export const FAULT_FREE_REPLY_MS_MAX = 1_500;

/** Checks that, in a run without faults, every command gets a definite outcome promptly. */
export function checkFaultFreeLiveness(operations: readonly Operation[]): void {
  for (const operation of operations) {
    const { outcome, beganMs, endedMs } = operation;
    if (outcome === "unknown") throw broken(`its outcome is unknown: ${describe(operation)}`);
    if (beganMs > BEGINNING_MS && endedMs - beganMs > FAULT_FREE_REPLY_MS_MAX) {
      throw broken(`it took ${(endedMs - beganMs).toFixed(0)} ms: ${describe(operation)}`);
    }
  }
}

const broken = (detail: string): Violation =>
  new Violation("without faults every command gets a prompt, definite reply", detail);
