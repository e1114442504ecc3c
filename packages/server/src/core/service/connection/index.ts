/**
 * The RESP connections of a node. A connection parses its input, hands each command to `dispatch` or to a local
 * handler, and sends the replies in order.
 *
 * The subfolders, from the bottom up: `requests` (commands in flight and the order of replies), `state` (per-client and
 * shared state), `refusals` (errors for commands that are not run), `handlers` (for local commands, which the
 * node executes without a shard) and `transactions`. This folder holds the connection itself, which decides when each
 * command starts.
 *
 * Invariants
 * - A connection's commands to one shard take effect in the order in which they were sent. A read starts only when the
 *   connection has no write in flight to that shard, and vice versa. If a read is retried, the reads after it are
 *   repeated. Requests that a shard escalates go to the coordinator in the same order, and no client sees an escalation.
 * - Everything that a client can make the node hold is bounded: arguments, commands, partial input of all connections,
 *   commands in flight, and unread replies. At a limit the client gets an error, is paused, or is disconnected.
 * - A client that writes a whole pipeline before it reads never deadlocks: its input is buffered, or it is disconnected
 *   (`state/input-backlog.ts`).
 * - Malformed input can at worst close the connection that sent it.
 *
 * It does not: own sockets (`front/resp` does), execute commands on shards (`node` does), or own a clock.
 */
export { Connection } from "./connection.ts";
export { Connections } from "./connections.ts";
export type { ClientSocket } from "./requests/index.ts";
