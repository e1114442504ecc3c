/**
 * connection: the connections of Redis clients. A connection parses its input, starts each command, and sends the
 * replies in the order of the commands.
 *
 * A command such as SET or HSET takes this path:
 * 1. `Connection.onData` gives the bytes to the parser.
 * 2. `CommandIntake` takes the parsed command and checks the ACL rules. It asks `dispatch` for the command's slot, and
 *    builds an `InFlightRequest`.
 * 3. `RequestSender` reserves the request's position in the `ReplyQueue`, and calls `NodeApi.execute`. The node routes
 *    the request to the leader of the slot's shard.
 * 4. When the shard has applied the write, the node calls `InFlightRequest.complete`. The `ReplyQueue` encodes the
 *    reply once all earlier replies are encoded.
 * 5. At the end of the event-loop iteration, `Connection` writes all encoded replies to the socket.
 *
 * Two kinds of commands leave this path. A local command, such as PING, is answered by a handler on this node. A
 * command on the keys of several shards is either split by shard, or goes to the coordinator, which is the node that
 * runs cross-shard requests.
 *
 * The subfolders, from the lowest layer up:
 * - `requests`: the commands in flight, and the order of their replies
 * - `state`: the state of each client, and the state that all clients share
 * - `checks`: ACL rules, authentication, and other reasons to reject a command
 * - `handlers`: the local commands
 * - `transactions`: MULTI, EXEC and WATCH
 *
 * Invariants
 * - An `InFlightRequest` reaches the node only through `RequestSender.send`, whether it is new, held, escalated or
 *   repeated. It is therefore always sent under the current ACL rules, and never reads older data than a WATCH has.
 * - A connection's commands to one shard take effect in the order in which the client sent them (`requests/index.ts`
 *   explains how).
 * - Everything that the node buffers for a client is bounded: arguments, commands, the partial input of all
 *   connections, commands in flight, and unread replies. At a limit, the client gets an error, is paused, or is
 *   disconnected.
 * - A client that writes a whole pipeline before it reads never deadlocks. The node either buffers the input or
 *   disconnects the client (`state/input-backlog.ts`).
 * - Malformed input can at worst close the connection that sent it.
 *
 * It does not: own sockets (`front/resp` does), execute commands on shards (`node` does), or own a clock.
 */
export { Connection } from "./connection.ts";
export { Connections } from "./connections.ts";
export { DeferredCommands } from "./deferred-commands.ts";
export {
  type ClientSocket,
  InFlightRequest,
  SEVERAL_SHARDS,
  ShardOrder,
  SlotOrder,
  TO_COORDINATOR,
} from "./requests/index.ts";
export { type KnownProxy, PROXY_SILENCE_MS_MAX, type ProxyList } from "./state/index.ts";
