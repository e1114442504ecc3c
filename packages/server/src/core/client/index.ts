/**
 * client: the connections of a node's clients: what arrives is parsed, routed or answered, and the replies leave in order.
 *
 * From below: `requests` (commands under way, the order of replies), `state` (what is known of each client, and shared by
 * all), `refusals` (why a command is not run), `answers` (commands that the node answers itself), `transactions`; and here
 * the connection itself, which takes commands and decides when they begin.
 *
 * Invariants
 * - Per connection and shard, what was sent first happens first: a read is given to the node only when no write of the
 *   connection to that shard is open, and the reverse; a read behind one that had to be tried again is read again, too.
 * - What a client sends is bounded before it is kept: arguments, commands, incomplete input of all connections, open
 *   commands, replies that it does not read. Beyond a bound it gets an error, is not read for a while, or is closed.
 * - A client that writes a whole pipeline before it reads is never left waiting: its input is buffered, or it is closed
 *   (`state/input-backlog.ts`).
 * - Whatever bytes arrive, the worst that happens is that this connection is closed.
 *
 * It does not: own sockets (`front/resp` does), run commands on shards (`node` does), or keep time.
 */
export { Connection } from "./connection.ts";
export { Connections } from "./connections.ts";
export type { ClientSocket } from "./requests/index.ts";
