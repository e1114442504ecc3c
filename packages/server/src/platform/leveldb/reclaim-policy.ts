import { DISK_RESERVE_BYTES } from "../../core/base/index.ts";

/** An SSTable is rewritten if its garbage is at least 1/4, 1/16 or 1/128 (`kEfforts` in `reclaim.cc`). */
export type ReclaimEffort = 0 | 1 | 2;

/**
 * The scarcer disk space is, the more writing it is worth. Both limits are above the reserve, so that a node does not
 * refuse writes again as soon as it has accepted a few.
 */
export function reclaimEffortMaxFor(freeBytes: number): ReclaimEffort {
  if (freeBytes < 1.5 * DISK_RESERVE_BYTES) return 2;
  return freeBytes < 4 * DISK_RESERVE_BYTES ? 1 : 0;
}

/**
 * Returns the order in which a step tries the efforts. Cheap space comes first, but some steps start with a higher
 * effort, because constant deletions could keep the lowest one sampling for ever.
 */
export function reclaimEffortsAt(step: number): readonly ReclaimEffort[] {
  if (step % 16 === 0) return [2, 1, 0];
  return step % 4 === 0 ? [1, 0, 2] : [0, 1, 2];
}

/** A sweep visits this many SSTables for each one that is written, so it finds garbage faster than that can arise. */
const SWEPT_PER_WRITTEN = 2;
/** This bounds the work that is made up for after compactions have taken all of the time. */
const SWEEP_STEPS_DUE_MAX = 256;

/**
 * Returns the steps of the sweep that are due after a write batch, whose size is given in SSTables. Even the smallest
 * batch adds a step, because it may delete large values.
 */
export const sweepStepsAfter = (stepsDue: number, batchTables: number): number =>
  Math.min(SWEEP_STEPS_DUE_MAX, stepsDue + Math.max(1, Math.ceil(SWEPT_PER_WRITTEN * batchTables)));
