/**
 * pubsub: this node's subscriptions, the delivery of messages to them, and the pub/sub commands.
 *
 * Invariants
 * - A message is delivered at most once to each subscription. The messages of one publisher arrive in order.
 * - Messages are kept only in subscribers' output buffers, which are bounded for each subscriber and in total.
 * - A subscriber that does not read is disconnected. It never delays publishers or other subscribers.
 *
 * It does not: send messages to other nodes or notice their loss (`node/pubsub` does), or own connections (it sees only
 * `Receiver`).
 */
export { channelList, type PubSubClient, pubsubHandlers, subscriberCounts } from "./handlers.ts";
export {
  SUBSCRIBER_UNREAD_BYTES_MAX,
  SUBSCRIBER_UNREAD_BYTES_SOFT,
  SUBSCRIBER_UNREAD_SOFT_MS,
  type SubscriberOutputLimits,
} from "./output-limits.ts";
export { NOT_CONFIRMED, PubSub } from "./pubsub.ts";
export { PushedMessage } from "./pushed-message.ts";
export { type Receiver, Subscriber } from "./subscriber.ts";
