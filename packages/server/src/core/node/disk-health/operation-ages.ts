import { TICK_MS } from "../../base/index.ts";
import type { DiskOperation } from "../../env/index.ts";
import { QUIESCENT_TICK_INTERVAL } from "../tick-schedule.ts";

/** A tick adds at most this much, so that a long command or a pause of the process is not blamed on the disk. */
const TICK_MS_COUNTED_MAX = (QUIESCENT_TICK_INTERVAL + 1) * TICK_MS;

export interface AgedOperation extends DiskOperation {
  readonly ageMs: number;
}

/** Measures for how long each thread's oldest disk operation has been the same one. */
export class OperationAges {
  #operations: readonly AgedOperation[] = [];
  #tickMs = 0;

  get oldest(): AgedOperation | undefined {
    return this.#operations[0];
  }

  tick(nowMs: number, operations: readonly DiskOperation[]): void {
    const passedMs = Math.min(nowMs - this.#tickMs, TICK_MS_COUNTED_MAX);
    this.#tickMs = nowMs;
    this.#operations = operations
      .map(({ id, kind }) => {
        const known = this.#operations.find((one) => one.id === id);
        return { id, kind, ageMs: known === undefined ? 0 : known.ageMs + passedMs };
      })
      .sort((left, right) => right.ageMs - left.ageMs);
  }
}
