/**
 * bench: the implementation of `sherd bench`. It runs closed loops of puts, gets and deletes, or kills leaders under
 * load.
 *
 * Invariants
 * - Every result is a function of the recorded events. The statistics and the failover analysis use no clock or
 *   network.
 * - Failed operations are excluded from latencies and rates. They are counted by kind and affect the exit code.
 * - A process is killed only if it holds the lock of a node's data directory.
 * - docs/run/bench.md defines each reported number, and must be kept in sync with this code.
 *
 * This module does not start a cluster or assess the results.
 */
export { benchFailover } from "./failover.ts";
export type { LoadPlan } from "./load.ts";
export { benchLoad } from "./run.ts";
