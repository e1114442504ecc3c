/**
 * state: what a node knows of each of its clients, and what all of them share.
 *
 * Invariants
 * - Memory that clients hold together is taken from one budget before it is used, and given back when it is not.
 * - Who waits (for replicas, for the end of CLIENT PAUSE, for a turn) waits for a bounded time, or until a client says so.
 *
 * It does not: take commands, answer them, or decide who is closed.
 */
export { Client, type HeldTransaction } from "./client.ts";
export { PauseMode } from "./client-pause.ts";
export { BACKLOG_BYTES_FREE, BACKLOG_BYTES_MAX, STALL_MS_MAX } from "./input-backlog.ts";
export { COMMANDS_PER_CLOCK_LOOK } from "./intake-turn.ts";
export { MONITOR_OUTPUT_BYTES_MAX } from "./monitors.ts";
export type { ReplicaWait, WaitDone, Wanted } from "./replica-waits.ts";
export { isCostly, Shared } from "./shared.ts";
