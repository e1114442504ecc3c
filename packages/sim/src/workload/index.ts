/**
 * The clients of the simulated cluster, and the record of their operations. The checkers decide whether the record is
 * valid.
 *
 * Invariants
 * - Written values are unique. A retry is a separate operation with its own value.
 * - A rejection is trusted: the operation had no effect and never will.
 * - The arguments of a request are overwritten when the request completes.
 * - Clients speak RESP to production connections (`core/client`), over streams that arrive in arbitrary chunks.
 */
export { call, judge, slotOf } from "./call.ts";
export { type Load, makeClients } from "./clients.ts";
export { ModelledClients } from "./modelled-clients.ts";
export { Recorder } from "./recorder.ts";
export { STREAM_KEY, StreamUser } from "./stream-user.ts";
export { Surveyor } from "./surveyor.ts";
export { WHOLE_KEYS } from "./whole-user.ts";
export { COMMANDS, IMPROVISED_KEYS } from "./words.ts";
