/**
 * handlers: executes local commands, which are those that this node answers itself instead of sending them to a shard.
 * This folder implements the ones that concern connections: CLIENT, HELLO, AUTH, SELECT, RESET, MONITOR, WAIT, MIGRATE
 * and SYNC. The other handlers come from `admin`, `dispatch`, `keyspace`, `pubsub` and `tracking`.
 *
 * Invariants
 * - Every command without an opcode has a handler, or the node does not start.
 * - A handler that cannot reply immediately returns an `AsyncReply`, and its command is declared with `repliesAsync`.
 *   INFO, PUBLISH and the commands in `all-nodes-commands.ts` check `isInExec` instead.
 *
 * It does not: know about transactions, or decide when a command may run.
 */
export { LocalCommands } from "./local-commands.ts";
export { takeTag } from "./proxied-client.ts";
export { WAIT_MS_MAX } from "./wait.ts";
