/**
 * The clients of the simulated cluster, and the record of their operations. The checkers decide whether the record is
 * valid.
 *
 * Invariants
 * - Written values are unique. A retry is a separate operation with its own value.
 * - A rejection is trusted: the operation had no effect and never will.
 * - The arguments of a request are overwritten when the request completes.
 * - Clients speak RESP to production connections (`core/service/connection`), over streams that arrive in arbitrary
 *   chunks.
 */

export { ATOMIC_KEYS } from "./atomic-read-client.ts";
export { areEventsPromised, EventListener, MISSES_NO_EVENT } from "./caching/index.ts";
export { call, interpretReply, slotOf } from "./call.ts";
export { makeClients } from "./clients.ts";
export { COMMANDS, fuzzedKeysOf } from "./command-generator.ts";
export { ClientConnection } from "./connection.ts";
export { HashOrderClient, ORDERED_KEYS } from "./hash-order-client.ts";
export { KeyspaceScanner } from "./keyspace-scanner.ts";
export { ModelledClients } from "./modelled-clients.ts";
export { MovingKeyClients } from "./moving-key-clients.ts";
export type { WorkloadName, WorkloadNames } from "./names.ts";
export { Recorder } from "./recorder.ts";
export { encode, type Outcome, Requester, seenOf } from "./requester.ts";
export { ScriptTimeClient, TIMED_KEYS } from "./script-time-client.ts";
export { STREAM_KEY, StreamClient } from "./stream-client.ts";
export { TransactionClients } from "./transaction-clients.ts";
