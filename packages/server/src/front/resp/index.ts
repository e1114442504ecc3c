/**
 * resp: the two RESP ports of a node.
 *
 * Invariant: this folder only moves bytes between a socket and its `Connection`.
 *
 * It does not: parse or encode RESP (`core/service/connection` does).
 */
export { processFacts } from "./facts.ts";
export { startResp } from "./server.ts";
