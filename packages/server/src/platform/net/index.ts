/**
 * platform/net: byte streams between nodes, over node:net or, given a certificate, over mutual TLS. Its fast paths
 * for reading and writing, `onChunk` and `SocketWriter`, also serve the sockets of RESP clients. `Dialer` opens a
 * proxy's connections to the RESP ports of nodes.
 *
 * Invariants
 * - The address is bound before core starts, so an address in use is a startup error.
 * - A connection's failure is reported as an event of that connection, never as an exception.
 * - After `close`, no events are delivered, and the socket is destroyed within `LINGER_MS`.
 * - With TLS, nodes exchange no application data before both have presented a certificate from the cluster's CA.
 *
 * This module does not frame messages, or identify peers.
 */
export { onChunk } from "./chunks.ts";
export { Dialer } from "./dialer.ts";
export { bindNetwork, type PlatformNetwork, type PlatformNetworkOptions } from "./network.ts";
export { SocketWriter } from "./socket-writer.ts";
