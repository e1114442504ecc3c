/**
 * resp: the two RESP ports of a node, and the I/O of MIGRATE and SYNC.
 *
 * Invariant: this folder only moves bytes between a socket and its `Connection`.
 *
 * It does not: parse or encode RESP (`core/service/connection` does).
 */

export { startResp } from "./server.ts";
export { processServerInfo } from "./server-info.ts";
export { nodeTransfers } from "./transfers.ts";
