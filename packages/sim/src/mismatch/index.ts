/**
 * mismatch: runs in which chosen nodes compute wrong values. The usual checkers would fail at once, so these runs check
 * instead what the comparison of replicas finds and repairs.
 */
export { MISMATCH, MISMATCH_SITUATIONS, playMismatch } from "./situations.ts";
