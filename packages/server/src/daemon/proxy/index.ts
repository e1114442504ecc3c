/**
 * proxy: the lifecycle of a proxy, as the process of `sherd proxy` or as the worker thread of `startProxy`.
 *
 * `settings.ts` lists what can be configured, and `config.ts` checks it. `compose.ts` assembles a proxy from
 * `core/proxy`, sockets and TLS. `process.ts` and `worker.ts` run it.
 *
 * Invariants
 * - The process and the thread run the same code, with the same checks and the same shutdown.
 * - Beyond loopback, clients need TLS or a password, unless the operator has declared the network trusted.
 * - No message contains a password, or a URL that could hold one.
 * - An unhandled error ends the process or the thread before any other code runs.
 * - A proxy loads none of a node's libraries, so that it stays small. This file does not load the proxy itself.
 *
 * This module does not understand commands, and writes no file other than its Unix sockets.
 */
export type { ProxyLogLine } from "./log.ts";
export { type EmbeddedProxy, type EmbeddedProxyOptions, startProxy } from "./start.ts";
