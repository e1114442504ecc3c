/**
 * The checkers, which decide whether the observed behaviour satisfies the store's invariants. They only observe, and
 * never influence a run.
 *
 * Invariants
 * - A checker never guesses. A history that exceeds its search limit is reported as undecided in the summary.
 * - An event is checked when it happens if possible, so that the trace ends at the violation.
 * - Every checker is tested with histories that it must reject. The searching ones are also compared with Porcupine.
 */

export { checkAbandonedWrites, type KeyHistory, type KeyWrite } from "./abandoned-writes.ts";
export { ABORTS, checkAborts } from "./aborts.ts";
export { Agreement, compareStates, type ReplicaState } from "./agreement.ts";
export { type Handover, Handovers } from "./handovers.ts";
export { Histories, type PlannedOperation } from "./histories.ts";
export { type Command, describe, isRead, type Operation, type Outcome, type Watched } from "./history.ts";
export { checkKey } from "./linearizability.ts";
export { checkNarrowFields } from "./narrow-fields.ts";
export { type DatabaseKey, PossibleStates } from "./possible-states.ts";
export { checkQueue, checkServingOrder, type Push, type Take } from "./queues.ts";
export { checkFaultFreeLiveness, FAULT_FREE_REPLY_MS_MAX } from "./quiescence.ts";
export { checkSerializable, type ListStep, type ListTransaction } from "./serializability.ts";
export { SnapshotRows } from "./snapshot-rows.ts";
export { checkStaleReads, type StaleRead } from "./stale.ts";
export { type Addition, checkStream, type SeenEntry, StreamHistory, type StreamRead } from "./streams.ts";
export { checkSurveys, type Survey } from "./surveys.ts";
