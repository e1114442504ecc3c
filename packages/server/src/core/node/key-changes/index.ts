/**
 * Carries what changes at the shards' leaders to the nodes whose clients want to know (docs/inside/notifications.md):
 * keyspace notifications to all nodes, and changed keys to the nodes that have tracking clients.
 *
 * Invariants
 * - A keyspace event is delivered at most once. The events of one key arrive in order while its shard keeps its leader.
 * - If a slot is covered when a linearizable read begins, every later change of its keys is reported, or the listener is
 *   told that changes have been lost.
 * - Nothing is recorded or sent while notifications are off and no node polls.
 *
 * This folder knows no clients. `service/pubsub` and `service/tracking` do.
 */

export { type ChangeListener, ChangeReceiver, FEED_SILENCE_MS, type KeyChanges } from "./change-receiver.ts";
export { KeyChangeLinks } from "./key-change-links.ts";
