import { type GroupId, META_GROUP, MIB, type NodeId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { type ClusterMap, placementsOf } from "../../replication/cluster/index.ts";
import {
  decodeMessage,
  encodeNumbered,
  MessageTag,
  NO_CONFIRMATION,
  type NodePublished,
  type NumberedMessage,
  type Published,
} from "../../replication/messages/index.ts";
import type { Replica, ReplyGate } from "../../replication/replica/index.ts";
import type { Upgrade } from "../../replication/upgrade/index.ts";
import { type Broadcast, PUBLISHED_QUEUE_BYTES_MAX } from "../broadcast.ts";
import type { PeerClients } from "../peer-clients.ts";
import { KeyspaceEvents, type KeyspaceEventsDependencies } from "./events/keyspace-events.ts";
import { HeldConfirmations } from "./held-confirmations.ts";
import { HeldReplies } from "./held-replies.ts";
import { type Confirmation, type PublishCompletion, Publisher, type PublisherDependencies } from "./publisher.ts";
import { type LocalSubscribers, MessageReceiver } from "./receiver.ts";
import { ShardSender } from "./shard-sender.ts";
import { SubscriberCounter } from "./subscriber-counter.ts";

/** While more than this awaits its confirmation, each connection has only one PUBLISH in flight. */
const PUBLISH_IN_FLIGHT_BYTES_MAX = 4 * MIB;
const PUBLISH_OVERHEAD_BYTES = 512;

const NO_SUBSCRIBERS: LocalSubscribers = {
  isEmpty: true,
  backlog: { isBehind: false, lateMessages: 0 },
  countOf: () => 0,
  hold: { begin: () => {}, end: () => {} },
  closeAll: () => {},
  ofEvents: { isEmpty: true, closeAll: () => {}, closeForMisses: () => {} },
};

interface Dependencies extends PublisherDependencies, Pick<KeyspaceEventsDependencies, "warnings"> {
  readonly env: PublisherDependencies["env"] & Pick<Env, "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "queuedBytes" | "writeQueued" | "isUp">;
  readonly map: { readonly current: ClusterMap; onChange(listener: () => void): void };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly broadcast: Broadcast;
  readonly peerClients: PeerClients;
  readonly upgrade: Pick<Upgrade, "clusterRules">;
}

export type NumberedPubSubApi = Pick<
  NumberedPubSub,
  "attach" | "confirms" | "publish" | "publishAndWait" | "confirm" | "confirmEventSetting" | "mayPipeline"
>;

/** Connects the parts of this folder to each other, to the links and to the event loop. */
export class NumberedPubSub {
  readonly shards: ShardSender;
  readonly events: KeyspaceEvents;
  readonly counter: SubscriberCounter;
  readonly #replies: HeldReplies;
  readonly #confirmations: HeldConfirmations = new HeldConfirmations();
  readonly #deps: Dependencies;
  readonly #publisher: Publisher;
  readonly #receiver: MessageReceiver;
  #subscribers: LocalSubscribers = NO_SUBSCRIBERS;
  #groups: readonly GroupId[] = [];
  #isMember: boolean;
  #inFlightBytes = 0;

  constructor(deps: Dependencies) {
    const { self, links, map, replicas, broadcast } = deps;
    this.#deps = deps;
    this.#publisher = new Publisher(deps);
    this.events = new KeyspaceEvents(deps, () => this.#subscribers);
    this.counter = new SubscriberCounter({ ...deps, subscribers: () => this.#subscribers });
    this.#replies = new HeldReplies((done) => this.#publisher.roundTrip(done));
    this.#receiver = new MessageReceiver({
      broadcast,
      subscribers: () => this.#subscribers,
      ownProcess: () => this.#publisher.process,
      askForResend: (from, group, number) =>
        this.#send(from, encodeNumbered({ tag: MessageTag.resendPublished, group, number })),
    });
    this.shards = new ShardSender({
      replicas,
      send: (to, message) => this.#send(to, message),
      sendToAll: (message) => {
        broadcast.send(message);
        this.#send(self, message);
      },
      queuedBytes: (to) => (to === self ? 0 : links.queuedBytes(to, MessageTag.nodePublished)),
    });
    this.#isMember = map.current.nodes.has(self);
    map.onChange(() => this.#onMap());
    this.#onMap();
  }

  // --- For the node's clients

  attach(subscribers: LocalSubscribers): void {
    this.#subscribers = subscribers;
  }

  /** Whether this node's messages are acknowledged only when they are safe. A node without peers need not wait. */
  get confirms(): boolean {
    const { self, map } = this.#deps;
    return map.current.nodes.size !== 1 || !map.current.nodes.has(self);
  }

  /** Sends a message to all other nodes that are reachable now, in order and at most once. */
  publish(published: Published): void {
    if (this.confirms) this.#publisher.publish(published);
  }

  /** Like `publish`, but waits for the other nodes and counts their deliveries. `done` may be called at once. */
  publishAndWait(published: Published, done: PublishCompletion): void {
    const bytes = published.channel.length + published.message.length + PUBLISH_OVERHEAD_BYTES;
    this.#inFlightBytes += bytes;
    const end: PublishCompletion = (isSafe, deliveries) => {
      this.#inFlightBytes -= bytes;
      done(isSafe, deliveries);
    };
    if (this.confirms) this.#publisher.publishAndConfirm(published, end);
    else end(true, 0);
  }

  /** See `Publisher.confirm`. `confirms` must be true. */
  confirm(done: (isSafe: boolean) => void): void {
    this.#publisher.confirm(done);
  }

  /** See `EventSetting.confirm`. */
  confirmEventSetting(msMax: number, done: (isSafe: boolean) => void): void {
    this.events.setting.confirm(msMax, done);
  }

  get mayPipeline(): boolean {
    return this.#inFlightBytes < PUBLISH_IN_FLIGHT_BYTES_MAX;
  }

  // --- For the node

  get replyGate(): ReplyGate | undefined {
    return this.confirms ? this.#replies : undefined;
  }

  receive(from: NodeId, message: NumberedMessage): void {
    switch (message.tag) {
      case MessageTag.nodePublished:
        return this.#onNodePublished(from, message);
      case MessageTag.shardPublished:
        return this.#receiver.onShardPublished(from, message);
      case MessageTag.shardPositions:
        for (const position of message.positions) this.#receiver.onShardPosition(from, position);
        return;
      case MessageTag.resendPublished:
        return this.shards.resend(from, message.group, message.number);
    }
  }

  #onNodePublished(from: NodeId, message: NodePublished): void {
    const { env, map, peerClients } = this.#deps;
    const { backlog } = this.#subscribers;
    const { lateMessages } = backlog;
    const { id } = message;
    const confirmation: Confirmation = [this.#receiver.onNodePublished(message), map.current.version];
    if (id === NO_CONFIRMATION) return;
    if (backlog.lateMessages === lateMessages) peerClients.reply(from, id, confirmation);
    else this.#confirmations.hold(env.monotonicMs(), () => peerClients.reply(from, id, confirmation));
  }

  linkUp(node: NodeId): void {
    const { position } = this.#publisher;
    if (position !== undefined) this.#send(node, position);
    this.#reportTo([node]);
  }

  report(): void {
    this.#reportTo([...this.#deps.map.current.nodes.keys()]);
  }

  /** The events come first, so that a node which still hears from a leader has had its report on them too. */
  #reportTo(nodes: readonly NodeId[]): void {
    this.events.report(nodes);
    this.shards.report(nodes);
  }

  get hasWork(): boolean {
    if (!this.#confirmations.isEmpty || this.events.hasWork) return true;
    return this.shards.hasNewLeaders || this.#replies.isWaitingForRound || this.#publisher.hasTransactions;
  }

  endIteration(): void {
    this.events.endIteration();
    if (this.shards.takeNewLeaders(this.events.classes !== "")) this.report();
    if (!this.#confirmations.isEmpty)
      this.#confirmations.release(this.#deps.env.monotonicMs(), this.#subscribers.backlog.isBehind);
    this.#replies.endIteration();
    this.#publisher.endIteration();
  }

  tick(nowMs: number): void {
    this.shards.tick(nowMs);
    this.#receiver.tick(nowMs, this.#groups);
    this.events.tick(nowMs, this.#receiver.awakeMs);
  }

  /** The iteration or the event that causes the message also writes it. */
  #send(to: NodeId, message: Uint8Array): void {
    const { self, links } = this.#deps;
    if (to === self) return this.receive(self, decodeMessage(message) as NumberedMessage);
    links.send(to, message, PUBLISHED_QUEUE_BYTES_MAX, true);
  }

  #onMap(): void {
    const map = this.#deps.map.current;
    this.#groups = placementsOf(map).flatMap(({ group }) => (group === META_GROUP ? [] : [group]));
    this.events.onMap(this.#groups);
    if (this.#isMember || !map.nodes.has(this.#deps.self)) return;
    this.#isMember = true;
    this.#receiver.closeSubscribers("the subscribers came before this node had joined the cluster");
  }
}
