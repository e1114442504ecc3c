import { assert, NODES_MAX, type NodeId, type RateLimitedLog } from "../base/index.ts";
import type { CloseReason, Env } from "../env/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { Link, peerAddress } from "./link.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import type { Routes } from "./relay-codec.ts";
import { RouteTable } from "./route-table.ts";
import type { Seeds } from "./seeds.ts";
import type { DialTarget, PeerAddress, PeerStream } from "./stream.ts";
import type { PeersMap } from "./types.ts";

interface LinkTableDependencies {
  readonly env: Env;
  readonly self: NodeId;
  readonly registry: PeerRegistry;
  readonly seeds: Seeds;
  /** Opens an outgoing stream. `expected` is the node that should answer, or undefined for a seed or a probe. */
  dial(address: PeerAddress, expected: NodeId | undefined, relay?: Link): PeerStream;
  /** Closes a stream, and removes it from its link. */
  drop(stream: PeerStream): void;
}

/** Holds the link to each peer, and decides which nodes and seeds are dialed, and when. */
export class LinkTable {
  readonly #deps: LinkTableDependencies;
  readonly #links = new Map<NodeId, Link>();
  /** The other nodes in the cluster map. The set is empty while this node has no map. */
  #members: ReadonlySet<NodeId> = new Set();
  /** The links that have been given messages since the last `writeQueued`. */
  #dirty: Link[] = [];
  readonly routes: RouteTable = new RouteTable(this.#links, (node) => this.isMember(node));

  constructor(deps: LinkTableDependencies) {
    this.#deps = deps;
  }

  /** The number of nodes in the cluster, including this one. */
  get clusterSize(): number {
    return this.#members.size + 1;
  }

  /** Returns true if the node is in the cluster map or has a link. */
  has(node: NodeId): boolean {
    return this.#members.has(node) || this.#links.has(node);
  }

  /** A node that has no cluster map yet treats every known node as a member. */
  isMember(node: NodeId): boolean {
    return this.#members.has(node) || (this.#members.size === 0 && this.#deps.registry.nodes.has(node));
  }

  /** Applies the routes of a peer, and calls `onExit` for each link whose process has exited according to them. */
  onRoutes(sender: NodeId, routes: Routes, onExit: (link: Link) => void): void {
    this.#links.get(sender)?.onPeerRoute(routes.get(this.#deps.self) ?? "direct");
    // Only its relay can see that the port of a relayed peer is closed.
    for (const [node, route] of routes) {
      const link = this.#links.get(node);
      if (route !== "exited" || link?.outgoingRelay !== sender) continue;
      link.isPortClosed = true;
      onExit(link);
    }
  }

  markDirty(link: Link): void {
    if (link.dirty) return;
    link.dirty = true;
    this.#dirty.push(link);
  }

  writeQueued(): void {
    for (const link of this.#dirty) {
      link.dirty = false;
      link.writeQueued();
    }
    if (this.#dirty.length > 0) this.#dirty = [];
  }

  get(node: NodeId): Link | undefined {
    return this.#links.get(node);
  }

  getOrCreate(node: NodeId): Link {
    let link = this.#links.get(node);
    if (link === undefined) {
      link = new Link(this.#deps.env, this.#deps.self, node);
      const info = this.#deps.registry.get(node);
      if (info !== undefined) link.preferAddress(peerAddress(info));
      this.#links.set(node, link);
    }
    return link;
  }

  values(): Iterable<Link> {
    return this.#links.values();
  }

  clear(): void {
    this.#links.clear();
    this.#dirty = [];
  }

  /**
   * True if the record names a later start of a connected peer. That may be the start of a copy, so gossip and maps must
   * not replace the peer. After a real restart, the node introduces itself.
   */
  wouldReplacePeer({ id, directory, bootCounter }: NodeInfo): boolean {
    const peer = this.#links.get(id)?.peer;
    return peer !== undefined && (directory ?? peer.directory) === peer.directory && bootCounter > peer.bootCounter;
  }

  /** Creates a link to every member, and reconnects to those of which the map has newer information. */
  setMembers({ nodes }: PeersMap): void {
    assert(nodes.size <= NODES_MAX, "a cluster has a bounded number of nodes");
    const others = [...nodes.values()].filter((member) => member.id !== this.#deps.self);
    this.#members = new Set(others.map((member) => member.id));
    for (const member of others) {
      if (this.wouldReplacePeer(member)) continue;
      const learned = this.#deps.registry.learnFromMap(member);
      this.getOrCreate(member.id);
      if (learned === "updated") this.reconnect(member.id);
    }
  }

  /** Runs the periodic work of every link, and deletes the links that are no longer wanted. */
  tick(nowMs: number, warnings: RateLimitedLog): void {
    const { registry } = this.#deps;
    for (const link of this.#links.values()) {
      link.logDropped(warnings, nowMs, registry.get(link.node)?.name);
      link.tolerateBlockedPeer();
      link.queue.window.expireAcks();
      link.sendGossipAndPing(registry, nowMs);
      this.#probeDirectPath(link, nowMs);
      if (link.needsRelay) this.#dialThroughRelay(link);
      if (link.outgoing === undefined && !this.#isWanted(link)) this.#links.delete(link.node);
    }
    this.routes.announce();
  }

  /**
   * Moves a relayed link back to its direct path once that is stable, or works while the relay does not. The layers
   * above see a reconnection.
   */
  #probeDirectPath(link: Link, nowMs: number): void {
    const { probe } = link;
    if (probe === undefined) return;
    const relayed = link.outgoing as PeerStream;
    probe.watchRelay(relayed.awaitsPong ? relayed.silentMs(nowMs) : 0);
    if (probe.hasPassed(link.quality.isUnstable(nowMs))) {
      this.#deps.drop(relayed);
      return this.dial(link);
    }
    probe.tick(nowMs, (hasFailed) => {
      if (hasFailed) link.rotateAddresses();
      return this.#deps.dial(link.address as PeerAddress, undefined);
    });
  }

  /** A random choice spreads the load, and gets past a relay that keeps failing. The next attempt is direct again. */
  #dialThroughRelay(link: Link): void {
    link.needsRelay = false;
    const relays = this.routes.relaysTo(link.node);
    if (relays.length === 0 || !this.isMember(link.node)) return;
    const relay = relays[(this.#deps.env.random32() >>> 0) % relays.length];
    link.outgoing = this.#deps.dial(link.address as PeerAddress, link.node, relay);
  }

  /** Dials the peers whose backoff has ended. The seeds are dialed too while a peer is missing or there is no map. */
  dialMissing(nowMs: number): void {
    const { registry, seeds } = this.#deps;
    if (this.#members.size === 0) for (const node of registry.nodes.keys()) this.getOrCreate(node);
    let needsSeeds = this.#members.size === 0;
    for (const link of this.#links.values()) {
      if (link.isOutgoingReady) continue;
      needsSeeds = true;
      if (link.outgoing === undefined && nowMs >= link.backoff.atMs) this.dial(link);
    }
    if (needsSeeds) seeds.dialDue(nowMs, (address) => this.#deps.dial(address, undefined), this.#isConnected);
  }

  readonly #isConnected = ({ host, port }: PeerAddress): boolean =>
    [...this.#links.values()].some(
      ({ isOutgoingReady, outgoing }) =>
        isOutgoingReady && outgoing?.target?.host === host && outgoing.target.port === port,
    );

  /** Dials the peer directly, regardless of the backoff, if the link is wanted and lacks an outgoing stream. */
  dial(link: Link): void {
    const { address } = link;
    if (address === undefined || link.outgoing !== undefined || !this.#isWanted(link)) return;
    link.needsRelay = false;
    link.hadRelay = this.routes.relaysTo(link.node).length > 0;
    link.outgoing = this.#deps.dial(address, link.node);
  }

  /**
   * A seed or a probe was answered, or the address now belongs to another node. The sender's own addresses were recorded
   * from its hello.
   */
  onReachedOtherNode(stream: PeerStream, target: DialTarget, sender: NodeId, nowMs: number): void {
    if (this.isMember(sender) && target.relay === undefined) {
      const link = this.getOrCreate(sender);
      link.probe?.onAnswer(stream);
      if (!link.isOutgoingReady) {
        link.addFallbackAddress(target);
        link.backoff.reset();
        this.dial(link);
      }
    }
    this.#deps.seeds.answered(stream, nowMs);
    this.#deps.drop(stream);
  }

  /** Removes a closed stream. Returns the link that it belonged to, if any. */
  onEnd(stream: PeerStream, reason: CloseReason, nowMs: number): Link | undefined {
    const node = stream.target === undefined ? stream.peer?.id : stream.target.expected;
    const link = node === undefined ? undefined : this.#links.get(node);
    if (link === undefined || (link.incoming !== stream && link.outgoing !== stream)) {
      this.#deps.seeds.failed(stream, nowMs);
      return undefined;
    }
    if (link.incoming === stream) link.remove(stream);
    else if (link.outgoingEnded(reason, nowMs)) this.dial(link);
    return link;
  }

  /** Handles the restart of a peer, possibly at a new address: closes the streams to its old process and redials. */
  reconnect(node: NodeId): void {
    const link = this.#links.get(node);
    const info = this.#deps.registry.get(node);
    if (link === undefined || info === undefined) return;
    for (const stream of link.onPeerRestart(info)) this.#deps.drop(stream);
    link.backoff.reset();
    this.dial(link);
  }

  /** A link is kept to every member, and to any other node that is connected to this one and expects replies. */
  #isWanted(link: Link): boolean {
    return this.isMember(link.node) || link.incoming !== undefined;
  }
}
