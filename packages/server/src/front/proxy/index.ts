/**
 * proxy: the servers of `sherd proxy`, which are its sockets for Redis clients and its HTTP port.
 *
 * Invariants
 * - The sockets only move bytes between a client and `core/proxy`.
 * - An HTTP request changes nothing and never waits for a node, so it is answered while the cluster is down.
 * - Importing this module loads no library. Only the HTTP port loads one, for its metrics.
 *
 * It does not: connect to nodes, or decide which addresses are safe to listen on.
 */
export { type ClientAddress, ClientPorts } from "./client-ports.ts";
export { type DetailsAccess, startProxyHttp } from "./http.ts";
export { type InheritedSocket, inheritedSockets } from "./inherited-sockets.ts";
