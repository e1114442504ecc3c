/**
 * key-changes: tells other nodes which keys change at this node's leaders (docs/inside/notifications.md).
 *
 * The names of changed keys go to the nodes that have clients with CLIENT TRACKING. Such a node polls all nodes to
 * subscribe (`change-receiver.ts`), and each sends it a numbered sequence of messages, called a feed
 * (`change-sender.ts`). A slot is covered while the feed from its leader's node is alive.
 *
 * Invariants
 * - If a slot is covered when a linearizable read begins, every later change of its keys is reported, or the listener
 *   is told that changes have been lost.
 * - A poll, also the node's own, is answered for a shard only after a ReadIndex round that began after the poll arrived,
 *   once that index is applied and its changes are sent.
 * - Nothing is recorded or sent while no node polls.
 *
 * This folder does not deliver anything to clients (`service/tracking` does), or send keyspace events (`pubsub` does).
 */

export { type ChangeListener, ChangeReceiver, FEED_SILENCE_MS, type KeyChanges } from "./change-receiver.ts";
export { KeyChangeLinks } from "./key-change-links.ts";
export { splitIntoMessages } from "./limits.ts";
