import { assert, Glob, KIB, keyOfMapKey, latin1, latin1Bytes, MIB, mapKeyOf } from "../../base/index.ts";
import { databaseOfChannel } from "../../execution/acl/index.ts";
import {
  AsyncReply,
  type ErrorReply,
  err,
  errorReply,
  integer,
  type Reply,
  type SubscriberQuery,
} from "../../execution/commands/index.ts";
import type { LocalSubscribers, NodeApi } from "../../node/index.ts";
import { DeliveryBacklog } from "./delivery-backlog.ts";
import { mayGetEvents, mayGetMisses } from "./event-channels.ts";
import { SubscriberOutputLimits } from "./output-limits.ts";
import { PushedMessage, pushOf } from "./pushed-message.ts";
import { Audience, mayReceive, type Receiver, type Subscriber, type SubscriptionKind } from "./subscriber.ts";
import { SubscriptionHold } from "./subscription-hold.ts";
import { type WaitingClient, WaitingClients } from "./waiting-clients.ts";

/** The maximum total number of channels, patterns and shard channels of one connection. */
export const CONNECTION_SUBSCRIPTIONS_MAX = 16_384;
/** The maximum memory of all subscriptions of a node. */
const SUBSCRIPTIONS_BYTES_MAX: number = 128 * MIB;
/** The memory of a subscription in addition to its name: an entry in each of two maps. */
const SUBSCRIPTION_OVERHEAD_BYTES = 200;
/**
 * The maximum number of comparisons for matching one message, local or remote, against all patterns of a node. It
 * corresponds to one or two milliseconds. A pattern costs its length, plus `Glob.searchBytes` times the length of a
 * channel, plus an overhead.
 */
export const PATTERNS_STEPS_MAX: number = 512 * KIB;
/** The fixed cost of matching one pattern, expressed in comparisons. */
const PATTERN_OVERHEAD_STEPS = 16;
/**
 * If the patterns cost more than this (30 microseconds) per message, PUBLISH goes through admission control, as INFO
 * does.
 */
const PUBLISH_FAST_STEPS_MAX: number = 8 * KIB;

interface Pattern {
  readonly glob: Glob;
  readonly bytes: Uint8Array;
  readonly audience: Audience;
}

const KINDS: readonly SubscriptionKind[] = ["channel", "pattern", "shardChannel"];

export const nameTooLong = (length: number, bytesMax: number): ErrorReply =>
  err(`the name of a channel is ${length} bytes long; at most ${bytesMax} are allowed`);
const TOO_MANY = err(
  `a connection has at most ${CONNECTION_SUBSCRIPTIONS_MAX} subscriptions; open another, or subscribe to a pattern`,
);
const NODE_FULL = err("this node has as many subscriptions as it can hold; use fewer subscriptions, or another node");
const PATTERNS_FULL = err(
  "this node has as many patterns as it can match messages against; use fewer patterns, or patterns with * only at the start or end",
);

/** The reply to a PUBLISH or an EXEC if a node has not confirmed a message, and no shard could record that. */
export const NOT_CONFIRMED: ErrorReply = errorReply(
  "INDETERMINATE",
  "the command has run, but subscribers on other nodes may miss its message, because this node reaches no quorum",
);

/** The subscriptions of all connections of a node. Names are decoded as latin1. */
export class PubSub implements LocalSubscribers {
  readonly unread: SubscriberOutputLimits;
  readonly backlog: DeliveryBacklog;
  /** The clients whose next message waits because the node is behind with its deliveries. */
  readonly publishers: WaitingClients = new WaitingClients();
  readonly hold: SubscriptionHold;
  readonly ofEvents: LocalSubscribers["ofEvents"];
  readonly #node: NodeApi;
  /**
   * The keys of the channel maps come from `mapKeyOf`, which keeps very long names from colliding. Patterns do not need
   * that, because PATTERNS_STEPS_MAX allows only a few long ones.
   */
  readonly #channels: Map<string, Audience> = new Map();
  readonly #patterns: Map<string, Pattern> = new Map();
  readonly #shardChannels: Map<string, Audience> = new Map();
  /** The audiences that could get keyspace events, and for each whether that includes `keymiss`. */
  readonly #eventAudiences: Map<Audience, boolean> = new Map();
  /** The memory of all subscriptions. */
  #bytes = 0;
  /** The worst-case cost of matching one message against all patterns. */
  #patternSteps = 0;

  /** `outputBytes` is the share of the memory budget for unread output. */
  constructor(node: NodeApi, outputBytes: number, nowMs: () => number) {
    this.#node = node;
    this.backlog = new DeliveryBacklog(node, outputBytes, nowMs);
    this.backlog.onRoundEnd(() => this.publishers.releaseAll());
    this.hold = new SubscriptionHold(nowMs);
    const audiences = this.#eventAudiences;
    this.ofEvents = {
      get isEmpty() {
        return audiences.size === 0;
      },
      closeAll: (why) => this.#close([...audiences.keys()], why),
      closeForMisses: (why) =>
        this.#close(
          [...audiences.keys()].filter((audience) => audiences.get(audience)),
          why,
        ),
    };
    node.pubsub.attach(this);
    this.unread = new SubscriberOutputLimits(node, outputBytes);
    node.onPublished(({ sharded, channel, message }) => this.#deliver(sharded, channel, message));
    node.onTick((nowMs) => {
      this.unread.onTick(nowMs);
      this.hold.tick();
      return undefined;
    });
  }

  // --- for the node, which notices lost messages

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  closeAll(why: string): void {
    const sets = [...this.#channels.values(), ...this.#shardChannels.values()];
    for (const { audience } of this.#patterns.values()) sets.push(audience);
    this.#close(sets, why);
  }

  #close(audiences: readonly Audience[], why: string): void {
    const all = new Set(audiences.flatMap(({ members }) => [...members]));
    if (all.size === 0) return;
    const message = "subscribers were closed, because they may have missed messages";
    this.#node.warnRateLimited("missed messages", message, { subscribers: all.size, why });
    for (const receiver of all) receiver.kill();
  }

  // --- for INFO, PUBSUB and scripts

  get channelCount(): number {
    return this.#channels.size;
  }

  get patterns(): Iterable<string> {
    return this.#patterns.keys();
  }

  get patternCount(): number {
    return this.#patterns.size;
  }

  /** Whether matching a message against the patterns may take much longer than sending it. */
  get publishIsSlow(): boolean {
    return this.#patternSteps > PUBLISH_FAST_STEPS_MAX;
  }

  get shardChannelCount(): number {
    return this.#shardChannels.size;
  }

  /** Returns the channels that have subscribers, not counting pattern subscriptions. */
  *channels(sharded: boolean): IterableIterator<string> {
    for (const mapKey of (sharded ? this.#shardChannels : this.#channels).keys()) yield keyOfMapKey(mapKey);
  }

  /** Returns the number of subscribers of a channel, not counting pattern subscriptions. */
  subscribersOf(sharded: boolean, channel: string): number {
    return (sharded ? this.#shardChannels : this.#channels).get(mapKeyOf(channel))?.members.size ?? 0;
  }

  countOf([kind, channel]: SubscriberQuery): number {
    let count = this.subscribersOf(kind === "shardChannel", channel);
    if (kind !== "channelAndPatterns") return count;
    for (const { glob, audience } of this.#patterns.values()) if (glob.matches(channel)) count += audience.members.size;
    return count;
  }

  // --- subscriptions

  /** Returns an error if subscribing to all these names would exceed a limit. */
  checkLimits(
    subscriber: Subscriber | undefined,
    kind: SubscriptionKind,
    names: readonly string[],
  ): ErrorReply | undefined {
    const { keyBytesMax } = this.#node.requestLimits;
    const longest = names.find((name) => name.length > keyBytesMax);
    if (longest !== undefined) return nameTooLong(longest.length, keyBytesMax);
    const own = subscriber?.names[kind];
    const added = own === undefined ? names : names.filter((name) => !own.has(mapKeyOf(name)));
    if ((subscriber?.total ?? 0) + added.length > CONNECTION_SUBSCRIPTIONS_MAX) return TOO_MANY;
    if (added.reduce((bytes, name) => bytes + costOf(name), this.#bytes) > SUBSCRIPTIONS_BYTES_MAX) return NODE_FULL;
    return kind === "pattern" ? this.#checkPatternLimit(added) : undefined;
  }

  #checkPatternLimit(patterns: readonly string[]): ErrorReply | undefined {
    let steps = this.#patternSteps;
    for (const pattern of patterns) if (!this.#patterns.has(pattern)) steps += stepsOf(pattern, new Glob(pattern));
    return steps > PATTERNS_STEPS_MAX ? PATTERNS_FULL : undefined;
  }

  /** The caller must have checked the limits with `checkLimits`. */
  subscribe(subscriber: Subscriber, kind: SubscriptionKind, name: string): void {
    const own = subscriber.names[kind];
    const mapKey = mapKeyOf(name);
    if (own.has(mapKey)) return;
    own.add(mapKey);
    this.#bytes += costOf(name);
    this.backlog.join(subscriber.receiver, this.#audienceFor(kind, name));
  }

  /** Does nothing if there is no such subscription. */
  unsubscribe(subscriber: Subscriber, kind: SubscriptionKind, name: string): void {
    const mapKey = mapKeyOf(name);
    if (!subscriber.names[kind].delete(mapKey)) return;
    this.#bytes -= costOf(name);
    if (kind === "pattern") return this.#leavePattern(subscriber, name);
    const map = kind === "channel" ? this.#channels : this.#shardChannels;
    const audience = map.get(mapKey);
    assert(audience !== undefined, "a subscriber is listed under each of its subscriptions");
    this.backlog.leave(subscriber.receiver, audience);
    if (audience.members.size > 0) return;
    map.delete(mapKey);
    this.#eventAudiences.delete(audience);
  }

  /** Ends all subscriptions of a connection, on RESET or disconnect. */
  unsubscribeAll(subscriber: Subscriber): void {
    for (const kind of KINDS) {
      for (const mapKey of subscriber.names[kind]) this.unsubscribe(subscriber, kind, keyOfMapKey(mapKey));
    }
  }

  #audienceFor(kind: SubscriptionKind, name: string): Audience {
    if (kind === "pattern") return this.#pattern(name).audience;
    const map = kind === "channel" ? this.#channels : this.#shardChannels;
    const mapKey = mapKeyOf(name);
    let audience = map.get(mapKey);
    if (audience === undefined) {
      audience = new Audience();
      map.set(mapKey, audience);
      if (kind === "channel" && mayGetEvents(name)) this.#eventAudiences.set(audience, mayGetMisses(name));
    }
    return audience;
  }

  #pattern(name: string): Pattern {
    let pattern = this.#patterns.get(name);
    if (pattern === undefined) {
      pattern = { glob: new Glob(name), bytes: latin1Bytes(name), audience: new Audience() };
      this.#patterns.set(name, pattern);
      this.#patternSteps += stepsOf(name, pattern.glob);
      if (mayGetEvents(name, pattern.glob))
        this.#eventAudiences.set(pattern.audience, mayGetMisses(name, pattern.glob));
    }
    return pattern;
  }

  #leavePattern(subscriber: Subscriber, name: string): void {
    const pattern = this.#patterns.get(name);
    assert(pattern !== undefined, "a subscriber is listed under each of its subscriptions");
    this.backlog.leave(subscriber.receiver, pattern.audience);
    if (pattern.audience.members.size > 0) return;
    this.#patterns.delete(name);
    this.#eventAudiences.delete(pattern.audience);
    this.#patternSteps -= stepsOf(name, pattern.glob);
  }

  // --- messages

  /**
   * Returns false if the client must wait before it publishes, because the message would add to a backlog with which the
   * node is behind. The client is then woken later. Without `channel`, the message is assumed to add to the backlog.
   */
  admits(client: WaitingClient, sharded: boolean, channel?: Uint8Array): boolean {
    const { backlog, publishers } = this;
    if (!backlog.isBehind || (publishers.takeTurn(client) && !backlog.isHalfFull)) return true;
    if (channel !== undefined && this.#bypassesBacklog(sharded, latin1(channel))) return true;
    publishers.add(client);
    return false;
  }

  #bypassesBacklog(sharded: boolean, name: string): boolean {
    const named = (sharded ? this.#shardChannels : this.#channels).get(mapKeyOf(name));
    if (named !== undefined && !this.backlog.mayBypass(named)) return false;
    if (sharded) return true;
    for (const { audience, glob } of this.#patterns.values())
      if (glob.matches(name) && !this.backlog.mayBypass(audience)) return false;
    return true;
  }

  /** Sends the message to the subscribers on all nodes. Returns the number of matching subscriptions on this node. */
  publish(sharded: boolean, channel: Uint8Array, message: Uint8Array): number {
    this.#node.pubsub.publish({ sharded, channel, message });
    return this.#deliver(sharded, channel, message);
  }

  /** Like `publish`, but the reply waits for the other nodes. With `countsAll`, it counts their subscriptions too. */
  publishAndWait(sharded: boolean, channel: Uint8Array, message: Uint8Array, countsAll: boolean): Reply | AsyncReply {
    const local = this.#deliver(sharded, channel, message);
    const reply = new AsyncReply();
    this.#node.pubsub.publishAndWait({ sharded, channel, message }, (isSafe, remote) =>
      reply.complete(isSafe ? integer(countsAll ? local + remote : local) : NOT_CONFIRMED),
    );
    return reply.reply ?? reply;
  }

  /**
   * Sends a message from the server itself, such as Sentinel's `+switch-master`, to the subscribers on this node only.
   * Patterns match it too, because Lettuce listens to its sentinels with `PSUBSCRIBE *`. The clients of a proxy do not
   * get it, because they would leave the proxy for the node that it names.
   */
  announce(channel: Uint8Array, message: Uint8Array): void {
    const send = ({ members }: Audience, reply: Reply): number =>
      pushNow(
        [...members].filter(({ proxyToken }) => proxyToken === undefined),
        reply,
      );
    if (this.#deliver(false, channel, message, { send }) > 0) this.#node.requestIteration();
  }

  /** `channel` and `message` may be views of a buffer that is reused, so they are copied. */
  #deliver(sharded: boolean, channel: Uint8Array, message: Uint8Array, sender: Pick<PubSub, "send"> = this): number {
    const byName = sharded ? this.#shardChannels : this.#channels;
    if (byName.size === 0 && (sharded || this.#patterns.size === 0)) return 0;
    const name = latin1(channel);
    const audience = byName.get(mapKeyOf(name));
    const database = sharded ? undefined : databaseOfChannel(name);
    const send = (to: Audience, reply: Reply): number => sender.send(to, reply, database);
    let own: Uint8Array | undefined;
    let received = 0;
    if (audience !== undefined) {
      own = message.slice();
      received += send(audience, pushOf(sharded ? "smessage" : "message", channel.slice(), own));
    }
    if (sharded) return received;
    for (const pattern of this.#patterns.values()) {
      if (!pattern.glob.matches(name)) continue;
      own ??= message.slice();
      received += send(pattern.audience, pushOf("pmessage", pattern.bytes, channel.slice(), own));
    }
    return received;
  }

  /**
   * Sends the message to the audience's present members, and returns their number. Its bytes must not change. A keyspace
   * notification reaches only the members that may access its `database`. In the backlog, the others are counted too.
   */
  send(audience: Audience, message: Reply, database?: number): number {
    let count = audience.members.size;
    if (this.backlog.mayBypass(audience)) {
      const pushed = new PushedMessage(message);
      // A slow subscriber may be disconnected and removed from the set during this loop, which is safe for a `Set`.
      for (const receiver of audience.members) {
        if (mayReceive(receiver, database)) receiver.push(pushed, audience.overtakesReplies);
        else count -= 1;
      }
    } else this.backlog.add(audience, message, database);
    return count;
  }
}

/** Gives the message to some members of an audience, after what the backlog has for them. Returns their number. */
function pushNow(receivers: readonly Receiver[], message: Reply): number {
  const pushed = new PushedMessage(message);
  for (const receiver of receivers) {
    receiver.catchUp();
    receiver.push(pushed, false);
  }
  return receivers.length;
}

const costOf = (name: string): number => name.length + SUBSCRIPTION_OVERHEAD_BYTES;

/** Returns the worst-case cost of matching the pattern against a channel name of 1 KiB. Longer names cost more. */
const stepsOf = (name: string, { searchBytes }: Glob): number =>
  PATTERN_OVERHEAD_STEPS + name.length + searchBytes * KIB;
