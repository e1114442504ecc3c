/**
 * Routes each request to the replica that runs it, on this node or another, and brings the reply back.
 *
 * Invariants
 * - Writes that arrive in order for a shard take effect in that order, whichever routes they take.
 * - A forwarded write takes effect once (`forwarder.ts`). A retryable error means that the write had no
 *   effect.
 * - The requests that wait for a route are limited in number and size, and they fail when they have waited too long.
 *
 * This folder does not track leaders (`leadership/` does) or run commands (`replica/` does).
 */
export { Routing, type RoutingCounts } from "./routing.ts";
