/**
 * state: the state of each client, and the state that all clients of a node share.
 *
 * Invariants
 * - Memory that counts against a shared budget is reserved before it is used, and released afterwards.
 * - Every wait (for replicas, for the end of CLIENT PAUSE, for a time slice) has a time limit or can be ended by a
 *   client.
 *
 * It does not: parse or execute commands, or decide which clients to disconnect.
 */
export { Client, type TransactionState } from "./client.ts";
export { PauseMode, PUBLISHES } from "./client-pause.ts";
export { BACKLOG_BYTES_EXEMPT, BACKLOG_BYTES_MAX, STALL_MS_MAX } from "./input-backlog.ts";
export { CLIENTS_PER_ITERATION_MIN, COMMANDS_PER_CLOCK_CHECK } from "./intake-time-slice.ts";
export { type KnownProxy, PROXY_SILENCE_MS_MAX, type ProxyList } from "./known-proxies.ts";
export { MONITOR_OUTPUT_BYTES_MAX } from "./monitors.ts";
export type { ReplicaWait, WaitCondition, WaitDone } from "./replica-waits.ts";
export { limitsRoundReplies } from "./round-rules.ts";
export { isExpensive, SCARCITY_THRESHOLD, SharedState } from "./shared-state.ts";
