/**
 * resp: the TCP servers for Redis clients, and the I/O of MIGRATE and SYNC.
 *
 * A node has two ports for Redis clients. The RESP port behaves like a standalone Redis, and forwards each command to
 * the leader of its shard. The cluster port behaves like Redis Cluster, and replies MOVED instead.
 *
 * Invariant: the servers only move bytes between a socket and its `Connection`.
 *
 * It does not: parse or encode RESP (`Connection` does, in `core/service/connection`).
 */

export { startResp } from "./server.ts";
export { processServerInfo } from "./server-info.ts";
export { nodeTransfers } from "./transfers.ts";
