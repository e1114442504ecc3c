/**
 * Byte streams between simulated nodes, on which the production `core/transport` runs. This folder does not parse
 * frames, and reads only the first byte of a message.
 *
 * Fault model
 * - Streams are delayed, split into chunks, and broken at any byte, even within a frame. Their bytes are never altered.
 * - Each direction between two nodes can be blocked separately. No connection can be opened then, and sent data arrives
 *   after the block if the connection survives. A direction can also have high latency and low bandwidth.
 * - The host of a killed process refuses connections at once. A host without power is silent until it returns.
 * - Nodes move to other addresses. A vacated address is silent, or belongs to another node.
 * - Whole messages are lost. Raft messages are also duplicated and reordered.
 *
 * Invariants
 * - No callback runs synchronously inside a call from the process.
 * - A process never receives data that was sent to an earlier process of its node.
 */
export { SimConnection } from "./connection.ts";
export { faultyLinks, withoutHistory } from "./messages.ts";
export { type NetworkOptions, reliableNetwork, SimNetwork } from "./network.ts";
