import { type GroupId, type NodeId, type RateLimitedLog, unreachable } from "../base/index.ts";
import type { Env, PeerLinks, PeerLinksHandler } from "../env/index.ts";
import type { WriteBudgets } from "../execution/admission/index.ts";
import { type RaftCore, termOf } from "../raft/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import type { ReplicaComparison } from "../replication/comparison/index.ts";
import type { CoordinatorSaturation } from "../replication/coordinator/index.ts";
import type { BusyNodes, Elections, LeaderHints, Leadership } from "../replication/leadership/index.ts";
import {
  decodeMessage,
  type KeyChangeMessage,
  type KeyEventMessage,
  MessageTag,
  type NumberedMessage,
  type PeerMessage,
} from "../replication/messages/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { FullLinks, Routing } from "../replication/routing/index.ts";
import type { Upgrade } from "../replication/upgrade/index.ts";
import type { BootstrapBarrier } from "./bootstrap-barrier.ts";
import type { Broadcast } from "./broadcast.ts";
import type { BacklogLimit, WriteLimiter } from "./catch-up/index.ts";
import type { LocalMap } from "./cluster-map/local-map.ts";
import type { MapChanges } from "./cluster-map/map-changes.ts";
import type { MembershipController } from "./cluster-map/membership-controller.ts";
import type { DataSize } from "./data-size/data-size.ts";
import type { DiskMonitor } from "./disk-health/index.ts";
import { type StoppedReplicas, type StopReports } from "./failed-commands/index.ts";
import type { HistoryGuard } from "./history-guard.ts";
import type { KeyChangeLinks } from "./key-changes/index.ts";
import type { RecoveryAgent } from "./lost-quorum/recovery-agent.ts";
import type { NetworkMonitor } from "./network-health/index.ts";
import type { PeerClients } from "./peer-clients.ts";
import type { PeerQueries } from "./peer-queries.ts";
import type { NumberedPubSub } from "./pubsub/index.ts";
import type { RepeatedAppends } from "./repeated-appends.ts";

export interface PeerEventsDependencies {
  readonly env: Env;
  readonly links: Pick<PeerLinks, "writeQueued" | "isUp">;
  readonly raft: Pick<RaftCore, "step">;
  readonly backlogLimit: BacklogLimit;
  readonly routing: Routing;
  readonly fullLinks: FullLinks;
  readonly repeatedAppends: RepeatedAppends;
  readonly map: LocalMap;
  readonly hints: LeaderHints;
  readonly diskMonitor: DiskMonitor;
  readonly networkMonitor: NetworkMonitor;
  readonly saturation: CoordinatorSaturation;
  readonly leadership: Leadership;
  readonly elections: Elections;
  readonly busyNodes: BusyNodes;
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly mapChanges: MapChanges;
  readonly upgrade: Upgrade;
  readonly recovery: Pick<RecoveryAgent, "isHalted" | "intercepts">;
  readonly broadcast: Broadcast;
  readonly keyChanges: KeyChangeLinks;
  readonly membership: MembershipController;
  readonly peerClients: PeerClients;
  readonly pubsub: NumberedPubSub;
  readonly queries: PeerQueries;
  readonly stopReports: StopReports;
  readonly stoppedReplicas: StoppedReplicas;
  readonly comparison: ReplicaComparison;
  readonly history: HistoryGuard;
  readonly writeLimiter: WriteLimiter;
  readonly writeBudgets: WriteBudgets;
  readonly dataSize: DataSize;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly warnings: RateLimitedLog;
}

/** The messages that concern this node's connections instead of its replicas. */
type MessageForClients =
  | KeyChangeMessage
  | KeyEventMessage
  | NumberedMessage
  | Extract<PeerMessage, { tag: typeof MessageTag.writeBudgets }>
  | Extract<
      PeerMessage,
      { tag: (typeof MessageTag)["published" | "countedPublished" | "clientQuery" | "clientReply" | "writeLimit"] }
    >;

/**
 * Handles the events of the transport. Each message from another node is decoded and passed to the component that it is
 * for. A malformed message is dropped and logged.
 */
export class PeerEvents implements PeerLinksHandler {
  readonly #deps: PeerEventsDependencies;

  constructor(deps: PeerEventsDependencies) {
    this.#deps = deps;
  }

  onMessage(from: NodeId, bytes: Uint8Array): void {
    this.#deps.networkMonitor.countBytes(from, bytes.length);
    this.#receive(from, bytes);
  }

  /** A link is loaded long before a large message is complete. */
  onFragment(from: NodeId, bytes: number): void {
    this.#deps.networkMonitor.countBytes(from, bytes);
    this.#deps.busyNodes.onFullLink(from);
  }

  #receive(from: NodeId, bytes: Uint8Array): void {
    const message = this.#decode(from, bytes);
    // Dispatch outside the `try` of `#decode`. An exception here is a fault of this node, not a malformed message.
    if (message !== undefined && !this.#deps.recovery.intercepts(from, message)) this.#dispatch(from, message);
    const { routing, links, env } = this.#deps;
    // Leader hints arrive twice a second from every peer, and an iteration for each would keep an idle node awake.
    // Unless requests are pending, any response to hints is therefore written without an iteration.
    const tag = message?.tag;
    const isPeriodic =
      tag === MessageTag.hints ||
      tag === MessageTag.diskReport ||
      tag === MessageTag.linkReport ||
      tag === MessageTag.shardPositions ||
      (message?.tag === MessageTag.shardEvents && message.ranges.every(({ runs }) => runs.length === 0)) ||
      (message?.tag === MessageTag.readEvents && message.events.length === 0);
    this.#deps.elections.onPeerMessage(from, isPeriodic);
    if (isPeriodic && routing.waiting + routing.forwarded === 0) links.writeQueued();
    else env.requestIteration();
  }

  onUp(node: NodeId): void {
    if (this.#deps.recovery.isHalted) return;
    const { env, bootstrapBarrier, hints, leadership, replicas, routing, mapChanges } = this.#deps;
    this.#deps.pubsub.events.setting.tell(node);
    bootstrapBarrier.onHandshake(node);
    this.#deps.networkMonitor.sendReport(node);
    this.#deps.pubsub.linkUp(node);
    hints.linkUp(node);
    this.#deps.dataSize.linkUp();
    leadership.campaignWherePreferred();
    for (const group of replicas.keys()) routing.retry(group);
    mapChanges.linkUp();
    env.requestIteration();
  }

  /** `refused` means that the peer's host refuses connections, so the peer's process has exited. */
  onDown(node: NodeId, refused: boolean): void {
    if (this.#deps.recovery.isHalted) return;
    const { env, hints, upgrade, routing, leadership } = this.#deps;
    hints.linkDown(node);
    this.#deps.elections.linkDown(node);
    this.#deps.busyNodes.linkDown(node);
    this.#deps.keyChanges.receiver.onLinkDown(node);
    this.#deps.pubsub.events.linkDown(node);
    upgrade.linkDown(node);
    this.#deps.repeatedAppends.onLinkDown(node);
    this.#deps.fullLinks.onLinkDown(node);
    routing.onLinkDown(node);
    this.#deps.peerClients.linkDown(node);
    this.#deps.queries.linkDown(node);
    leadership.unreachable(node);
    if (refused) leadership.nodeGone(node);
    env.requestIteration();
  }

  /** Called with the addresses that a peer reported in a handshake. */
  onAddresses(info: NodeInfo): void {
    this.#deps.map.onHandshake(info);
  }

  #decode(from: NodeId, bytes: Uint8Array): PeerMessage | undefined {
    try {
      return decodeMessage(bytes);
    } catch (error) {
      const { warnings, env } = this.#deps;
      const fields = { from, detail: String(error) };
      warnings.log(env.monotonicMs(), "warn", `malformed ${from}`, "dropped a malformed message from a peer", fields);
      return undefined;
    }
  }

  #step(from: NodeId, group: GroupId, message: Uint8Array): void {
    const { replicas, stoppedReplicas, backlogLimit, elections, raft } = this.#deps;
    const replica = replicas.get(group);
    if (replica === undefined || replica.stopped !== undefined || stoppedReplicas.ignores(replica, from)) return;
    // A link carries messages shortly before it is up, and the response must not precede the setting.
    if (!this.#deps.links.isUp(from)) this.#deps.pubsub.events.setting.tell(from);
    replica.messagesReceived += 1;
    const term = termOf(message);
    replica.lastMessages.set(from, { term, ageTicks: 0 });
    if (elections.onRaftMessage(replica, message, term) && backlogLimit.admits(replica, message))
      raft.step(group, message);
  }

  #dispatch(from: NodeId, message: PeerMessage): void {
    const deps = this.#deps;
    switch (message.tag) {
      case MessageTag.raft:
        return this.#step(from, message.group, message.message);
      case MessageTag.transfer: {
        const replica = deps.replicas.get(message.group);
        // Drop a chunk that was meant for an earlier replica of the group on this node.
        if (replica === undefined || replica.id !== message.to || deps.stoppedReplicas.ignores(replica, from)) return;
        return replica.transfers.receive(message.from, message.part);
      }
      case MessageTag.history:
        if (message.message.length === 0) return deps.history.onReply(message.history);
        deps.history.onAttached(message.history);
        return this.#receive(from, message.message);
      case MessageTag.historyRequest:
        return deps.history.onRequest(from, message.group);
      case MessageTag.forward:
        return deps.routing.onForward(from, message.forward);
      case MessageTag.forwardReply:
        return deps.routing.onReply(from, message.reply);
      case MessageTag.replyDropped:
        return deps.routing.onReplyDropped(message.id);
      case MessageTag.linkFull:
        deps.busyNodes.onFullLink(from);
        return deps.fullLinks.onReport(from);
      case MessageTag.replyPull:
        return deps.routing.replySender.onPull(from, message.pull);
      case MessageTag.replyPiece:
        return deps.routing.replyReceiver.onPiece(from, message.piece);
      case MessageTag.hints:
        deps.map.fetchIfNewer(from, message.hints.mapVersion);
        deps.upgrade.onReport(from, message.hints.levels, message.hints.hashSeeds);
        return deps.hints.receive(from, message.hints);
      case MessageTag.stopReports:
        return deps.stopReports.receive(from, message.reports);
      case MessageTag.busy:
        return deps.busyNodes.receive(from, message.notice);
      case MessageTag.query:
        return deps.queries.onQuery(from, message.query);
      case MessageTag.queryReply:
        return deps.queries.onReply(from, message.query);
      case MessageTag.comparison:
        return deps.comparison.receive(from, message.comparison);
      case MessageTag.dataSizes:
        return deps.dataSize.receive(message.sizes);
      case MessageTag.diskReport:
        return deps.diskMonitor.receive(from, message.report);
      case MessageTag.linkReport:
        return deps.networkMonitor.receive(from, message.report);
      case MessageTag.returnNotice:
        return deps.leadership.onReturnNotice(from, message.notice, deps.env.monotonicMs());
      case MessageTag.coordinatorSaturated:
        return deps.saturation.onReport();
      case MessageTag.mapRequest:
        return deps.map.sendTo(from);
      case MessageTag.map:
        return deps.map.receive(message.map);
      case MessageTag.members:
        return deps.membership.receive(message.members);
      case MessageTag.part: {
        // A large message arrives in parts. `receive` returns the whole message when it gets the last part.
        const whole = deps.routing.largeMessages.receive(from, message.part);
        return whole && this.#receive(from, whole);
      }
      default:
        return this.#dispatchForClients(from, message);
    }
  }

  #dispatchForClients(from: NodeId, message: MessageForClients): void {
    const deps = this.#deps;
    switch (message.tag) {
      case MessageTag.published:
        return void deps.broadcast.receive(message.published);
      case MessageTag.countedPublished:
        return deps.peerClients.reply(from, message.id, deps.broadcast.receive(message.published));
      case MessageTag.nodePublished:
      case MessageTag.shardPublished:
      case MessageTag.shardPositions:
      case MessageTag.resendPublished:
        return deps.pubsub.receive(from, message);
      case MessageTag.clientQuery:
        return deps.peerClients.onQuery(from, message.query);
      case MessageTag.clientReply:
        return deps.peerClients.onReply(from, message.query);
      case MessageTag.writeBudgets:
        // A budget for a shard that this node's map lacks could never be used.
        for (const { group, writesMax } of message.budgets)
          if (deps.map.current.shards.some((shard) => shard.group === group))
            deps.writeBudgets.of(group).limit(writesMax);
        return;
      case MessageTag.writeLimit:
        return deps.writeLimiter.limit(from, message.bytesPerSecond);
      case MessageTag.feedPoll:
      case MessageTag.feedStatus:
      case MessageTag.changes:
        return deps.keyChanges.receive(from, message);
      case MessageTag.keyEvents:
        return deps.pubsub.events.receiveUnchecked(message.events);
      case MessageTag.shardEvents:
      case MessageTag.resendEvents:
      case MessageTag.readEvents:
      case MessageTag.eventSetting:
        return deps.pubsub.events.receive(from, message);
      default:
        return unreachable(message);
    }
  }
}
