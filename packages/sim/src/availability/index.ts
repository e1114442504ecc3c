/**
 * The check that a shard serves whenever it can, and the measurement of its pauses.
 *
 * Invariants
 * - A wait is excused only by causes in the cluster's record (`evidence/`), at that time and place.
 * - The probe's writes change no data, so the other checks need not know of them.
 */
export { AvailabilityCheck } from "./check.ts";
export { type Pause, pauseTable } from "./pauses.ts";
export { SECONDS, SERVES } from "./verdict.ts";
