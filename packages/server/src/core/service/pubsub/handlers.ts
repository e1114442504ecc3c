import { keySlot } from "@sherd/client/protocol";
import {
  CHANNEL_BYTES_MAX,
  Glob,
  keyOfMapKey,
  latin1,
  latin1Bytes,
  MIB,
  type Slot,
  slot as toSlot,
  utf8Bytes,
} from "../../base/index.ts";
import { databaseOfChannel, mayUseDatabase } from "../../execution/acl/index.ts";
import {
  bulk,
  crossSlot,
  err,
  integer,
  NIL,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
  wrongForm,
} from "../../execution/commands/index.ts";
import { movedTo, type NodeApi } from "../../node/index.ts";
import { nameTooLong, type PubSub } from "./pubsub.ts";
import { type Receiver, Subscriber, type SubscriptionKind } from "./subscriber.ts";

/**
 * The maximum number of comparisons for one PUBSUB CHANNELS. It takes some tens of milliseconds, and is enough for
 * 100,000 channels of 40 characters.
 */
const CHANNELS_STEPS_MAX: number = 4 * MIB;

/** The client that sends a pub/sub command. */
export interface PubSubClient extends Receiver {
  /** The client has disconnected. */
  readonly closed: boolean;
  /** The client uses the cluster port, and is redirected to the leader of a shard channel's shard. */
  readonly redirect: boolean;
  /** The reply to PUBLISH waits for the counts of the other nodes. */
  readonly countsAllNodes: boolean;
  /** A command in a transaction must reply at once. The EXEC waits for the other nodes instead. */
  readonly isInExec: boolean;
  /** Undefined until the first subscription. */
  subscriber: Subscriber | undefined;
}

/** The maximum total size of the names in a reply to PUBSUB CHANNELS. */
const CHANNEL_NAMES_BYTES_MAX = 16 * MIB;
const TOO_MUCH = err(
  `the channel names are more than ${CHANNEL_NAMES_BYTES_MAX} bytes; use a pattern that matches fewer channels`,
);
const TOO_EXPENSIVE = err(
  "there are too many channels to search for this pattern; use a pattern with * only at the start or end",
);

const several = (replies: readonly Reply[]): Reply =>
  replies.length === 1 ? (replies[0] as Reply) : { type: "consecutiveReplies", replies };

/** Each channel gets its own reply, which contains the new subscription count. */
function subscribe(pubsub: PubSub, word: string, kind: SubscriptionKind): NodeHandler<PubSubClient> {
  const named = utf8Bytes(word);
  return (args, client) => {
    // An EXEC continues after its client has disconnected, and such a subscription would never be removed.
    if (client.closed) return NIL;
    const names = args.map(latin1);
    const error = pubsub.checkLimits(client.subscriber, kind, names);
    if (error !== undefined) return error;
    client.subscriber ??= new Subscriber(client);
    const { subscriber } = client;
    return several(
      names.map((name, at) => {
        pubsub.subscribe(subscriber, kind, name);
        const count = subscriber.count(kind);
        return { type: "push", items: [bulk(named), bulk(args[at] as Uint8Array), integer(count)] };
      }),
    );
  };
}

/**
 * Without arguments, ends all subscriptions of the kind. As in Redis, a name that was not subscribed also gets a reply.
 */
function unsubscribe(pubsub: PubSub, word: string, kind: SubscriptionKind): NodeHandler<PubSubClient> {
  const named = utf8Bytes(word);
  return (args, { subscriber }) => {
    const names = args.length > 0 ? args.map(latin1) : Array.from(subscriber?.names[kind] ?? [], keyOfMapKey);
    const after = (name: Reply): Reply => ({
      type: "push",
      items: [bulk(named), name, integer(subscriber?.count(kind) ?? 0)],
    });
    if (names.length === 0) return after(NIL);
    return several(
      names.map((name) => {
        if (subscriber !== undefined) pubsub.unsubscribe(subscriber, kind, name);
        return after(bulk(latin1Bytes(name)));
      }),
    );
  };
}

function publish(pubsub: PubSub, node: NodeApi, sharded: boolean): NodeHandler<PubSubClient> {
  return (args, client) => {
    const [channel, message] = args as [Uint8Array, Uint8Array];
    const { keyBytesMax } = node.requestLimits;
    if (channel.length > keyBytesMax) return nameTooLong(channel.length, keyBytesMax);
    if (client.countsAllNodes) return pubsub.publishAndWait(sharded, channel, message, true);
    const moved = sharded ? redirected(node, client, [channel]) : undefined;
    if (moved !== undefined) return moved;
    if (node.pubsub.confirms && !client.isInExec) return pubsub.publishAndWait(sharded, channel, message, false);
    return integer(pubsub.publish(sharded, channel, message));
  };
}

/**
 * Redirects cluster clients to the leader of the channel's shard, as Redis Cluster does. Other clients are served by
 * this node. Every message reaches all nodes anyway, so the redirect exists only because cluster clients expect it.
 */
function redirected(node: NodeApi, { redirect }: PubSubClient, channels: readonly Uint8Array[]): Reply | undefined {
  if (!redirect) return undefined;
  const first = channels[0] as Uint8Array;
  const slot: Slot = toSlot(keySlot(first));
  for (const channel of channels) {
    const other = toSlot(keySlot(channel));
    if (other !== slot) return crossSlot(first, slot, channel, other);
  }
  return movedTo(node, slot, node.shardOf(slot));
}

export function channelList(
  pubsub: PubSub,
  sharded: boolean,
): (args: readonly Uint8Array[], client?: Receiver) => Reply {
  return (args, client) => {
    if (args.length > 1) return wrongForm("PUBSUB", sharded ? "shardchannels" : "channels");
    const glob = new Glob(args[0] === undefined ? "*" : latin1(args[0].subarray(0, CHANNEL_BYTES_MAX)));
    const items: Reply[] = [];
    let bytes = 0;
    for (const name of pubsub.channels(sharded)) {
      if (glob.steps > CHANNELS_STEPS_MAX) return TOO_EXPENSIVE;
      if (!glob.matches(name) || !mayUseDatabase(client?.user, databaseOfChannel(name))) continue;
      bytes += name.length;
      if (bytes > CHANNEL_NAMES_BYTES_MAX) return TOO_MUCH;
      items.push(bulk(latin1Bytes(name)));
    }
    return { type: "array", items };
  };
}

export function subscriberCounts(pubsub: PubSub, sharded: boolean): (args: readonly Uint8Array[]) => Reply {
  return (args) => ({
    type: "array",
    items: args.flatMap((channel) => [bulk(channel), integer(pubsub.subscribersOf(sharded, latin1(channel)))]),
  });
}

/** Returns the handlers of the pub/sub commands. */
export function pubsubHandlers(pubsub: PubSub, node: NodeApi): NodeHandlers<PubSubClient> {
  const subscribeToShardChannels = subscribe(pubsub, "ssubscribe", "shardChannel");
  return {
    psubscribe: subscribe(pubsub, "psubscribe", "pattern"),
    publish: publish(pubsub, node, false),
    punsubscribe: unsubscribe(pubsub, "punsubscribe", "pattern"),
    spublish: publish(pubsub, node, true),
    ssubscribe: (args, client) => redirected(node, client, args) ?? subscribeToShardChannels(args, client),
    subscribe: subscribe(pubsub, "subscribe", "channel"),
    // SUNSUBSCRIBE is never redirected, because the subscription is on this node even if the shard's leader has
    // changed.
    sunsubscribe: unsubscribe(pubsub, "sunsubscribe", "shardChannel"),
    unsubscribe: unsubscribe(pubsub, "unsubscribe", "channel"),
    "pubsub|channels": channelList(pubsub, false),
    "pubsub|numpat": () => integer(pubsub.patternCount),
    "pubsub|numsub": subscriberCounts(pubsub, false),
    "pubsub|shardchannels": channelList(pubsub, true),
    "pubsub|shardnumsub": subscriberCounts(pubsub, true),
  };
}
