/**
 * workload: clients of the simulated cluster, and the record of what they did and saw.
 *
 * Invariants
 * - Values are unique. A retry is an operation of its own, with a value of its own.
 * - A refusal is taken at its word: the operation had no effect and never will.
 * - The bytes given with a request are overwritten when the call returns.
 * - Clients speak RESP to production connections (`core/client`), over streams that come in pieces.
 *
 * It does not: decide what is right. It hands what it sees to the checkers.
 */
export { call, judge, slotOf } from "./call.ts";
export { type Load, makeClients } from "./clients.ts";
export { ModelledClients } from "./modelled-clients.ts";
export { Recorder } from "./recorder.ts";
export { STREAM_KEY, StreamUser } from "./stream-user.ts";
export { Surveyor } from "./surveyor.ts";
export { WHOLE_KEYS } from "./whole-user.ts";
export { COMMANDS, IMPROVISED_KEYS } from "./words.ts";
