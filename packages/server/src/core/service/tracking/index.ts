/**
 * tracking: client-side caching (CLIENT TRACKING). The node remembers which keys its clients have read. The leaders of
 * all shards report their changed keys to the node, which then sends invalidations (docs/inside/notifications.md).
 *
 * Invariants
 * - After the reply to a tracked read, the client gets an invalidation if the key changes or may have changed. A
 *   needless invalidation is harmless, so the node sends one whenever it is in doubt.
 * - With NOLOOP, a change goes unreported only if all of this holds: the client's own write made the change, the write
 *   named the key, and its reply told the client the outcome.
 * - The tables are bounded. A key that is evicted from them is invalidated.
 * - A client that does not read its invalidations is disconnected, like a subscriber.
 *
 * It does not: own connections (it sees only `TrackingClient`), or talk to other nodes (`node/key-changes` does).
 */

export { redirectOf, trackingHandlers } from "./handlers.ts";
export { type TrackedRead, Tracker, type TrackingClient } from "./tracker.ts";
export { Tracking, type TrackingCounts } from "./tracking.ts";
