/**
 * handlers: executes local commands, and implements those that concern connections: CLIENT, HELLO, AUTH, SELECT, RESET,
 * MONITOR, WAIT, MIGRATE and SYNC. The other handlers come from `admin`, `dispatch` and `pubsub`.
 *
 * Invariants
 * - Every command without an opcode has a handler, or the node does not start.
 * - A handler that cannot reply immediately returns an `AsyncReply`, and its command sets `waits` in the command table.
 *
 * It does not: know about transactions, or decide when a command may run.
 */
export { LocalCommands } from "./local-commands.ts";
export { WAIT_MS_MAX } from "./wait.ts";
