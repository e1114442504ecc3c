/**
 * pubsub: makes sure that a subscriber who stays connected misses no acknowledged message (docs/inside/pubsub.md).
 *
 * Messages are numbered by their source. A Raft group is the source of its scripts' messages (`shard-sender.ts`), and a
 * node's process is the source of its clients' PUBLISH commands (`publisher.ts`). Each node checks the numbers that it
 * receives (`receiver.ts`). `subscriber-counter.ts` counts the subscribers of all nodes for scripts. `events/` does for
 * keyspace events what the rest does for messages (docs/inside/notifications.md).
 *
 * Invariants
 * - The messages of one source are delivered in order, and at most once.
 * - A message is acknowledged only when every node has confirmed it, or when a group's log has it or a record of it.
 * - A node closes its subscribers if it skips a message, lacks one for too long, or does not hear how far a group's log
 *   has got.
 * - A shard's keyspace events are delivered in the order of its log, and at most once. A node that may have missed one
 *   closes the subscribers who could have got it.
 *
 * This folder does not match channels (`service/pubsub` does).
 */

export { EventReceiver } from "./events/event-receiver.ts";
export { NumberedPubSub, type NumberedPubSubApi } from "./numbered-pubsub.ts";
export { Publisher } from "./publisher.ts";
export { type LocalSubscribers, MessageReceiver } from "./receiver.ts";
export { ShardSender } from "./shard-sender.ts";
export { SubscriberCounter } from "./subscriber-counter.ts";
