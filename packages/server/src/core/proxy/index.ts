/**
 * proxy: the logic of `sherd proxy`, which runs beside an application and hides the failures of nodes from its Redis
 * clients (docs/inside/proxy.md).
 *
 * Each client has one connection to a node, with its own credentials. Its small requests first try a shared connection
 * to their leader. Its writes are numbered in a session, and are repeated until the shard has returned their reply.
 *
 * `timing.ts` has the times that all parts share. The subfolders, from the lowest layer up:
 * - `wire`: commands, replies, and the connections to nodes that carry them
 * - `sites`: which node and which cluster to use, and the pool of sessions
 * - `lanes`: the connections to the shards' leaders, which clients share
 * - `order`: which writes must wait for those of a client that has gone
 * - `client`: one client's input, its output, and its connection to the node
 * - `jobs`: how each kind of command is sent and repeated
 *
 * Invariants
 * - A client's commands take effect in order, except that a message may follow later writes of its round.
 *   A job starts only when the previous one has its final replies.
 * - A write that may have taken effect is repeated only under the same sequence number. If that is impossible, its
 *   reply is INDETERMINATE. Any other error of the proxy means that the command had no effect.
 * - A write of a client that has disconnected never runs after a write on its declared keys that has arrived since.
 * - An element is popped only by a numbered command, and never for a client that is known to have gone.
 * - A client that may have missed a message or an invalidation is told so, or is disconnected.
 * - The memory of all clients' buffers is bounded, and so is the time for which a command waits for a node.
 *
 * It does not: own sockets or timers, check passwords or ACL rules, or validate arguments. Nodes do all of that.
 */

export {
  PROXY_LIMITS,
  type ProxyCounts,
  type ProxyEnv,
  type ProxyOptions,
  type ProxySite,
  type ProxyStatus,
} from "./options.ts";
export { RedisProxy } from "./proxy.ts";
export type { ProxyClient, ProxySocket } from "./proxy-client.ts";
export { PROXY_TICK_MS } from "./timing.ts";
