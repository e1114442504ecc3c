/**
 * Client-side caching: which keys this node's clients have read, and the invalidations that they get
 * (docs/inside/notifications.md).
 *
 * Invariants
 * - After the reply to a tracked read, the client gets an invalidation of the key, or of everything, if the key changes
 *   or may have changed. An invalidation too many is harmless, and every doubt is decided that way.
 * - With NOLOOP, a change goes unreported only if a write of that connection has made it, has named the key, and has got
 *   a reply that tells its outcome.
 * - The tables are bounded. A key that is dropped from them is invalidated.
 * - A client that does not read its invalidations is disconnected, like a subscriber.
 *
 * This folder does not own connections (it sees only `TrackingClient`) or talk to other nodes (`node/key-changes` does).
 */

export { redirectOf, trackingHandlers } from "./handlers.ts";
export { type TrackedRead, Tracker, type TrackingClient } from "./tracker.ts";
export { Tracking, type TrackingCounts } from "./tracking.ts";
