/**
 * workload: generates the clients' operations, records their histories, and checks them for linearizability.
 *
 * Invariants
 * - An operation is recorded before it is sent and completed after its reply, so the recorded interval contains the
 *   real one.
 * - Every written value is unique. Histories are bounded so that the checker can decide them; any that it cannot decide
 *   are counted.
 * - The checkers are those of the simulator.
 *
 * This folder does not open connections for the workload or inject faults.
 */
export { Random } from "@sherd/sim/world";
export { type Gap, Gaps } from "./gaps.ts";
export { KeyPool } from "./key-pool.ts";
export { Probes } from "./probes.ts";
export { readKeys } from "./read-keys.ts";
export { Recorder } from "./recorder.ts";
export { shardSlots } from "./shard-slots.ts";
export { TransactionWorkers } from "./transaction-workers.ts";
export { type BrokenHistory, checkHistories, type Verdicts } from "./verdict.ts";
export { Worker, type Workload } from "./worker.ts";
