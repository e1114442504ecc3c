import { assert, type ErrorCode, type NodeId, RateLimitedLog, SherdError, TICK_MS } from "../base/index.ts";
import type { CloseReason, Connection, ConnectionHandler, Env, LinkHealth, Network } from "../env/index.ts";
import type { JoinRequest, NodeInfo } from "../replication/cluster/index.ts";
import { URGENT_LANE } from "../replication/messages/index.ts";
import { ClusterIdCheck } from "./cluster-id-check.ts";
import { FATAL_REFUSALS, type Hello, type Refusal } from "./codec.ts";
import { CopyGuard } from "./copy-guard.ts";
import { Gossip } from "./gossip.ts";
import { HandshakeValidator } from "./handshake-validation.ts";
import type { Link } from "./link.ts";
import { LinkTable } from "./link-table.ts";
import { NOT_ADVERTISED, PeerGate, unproven } from "./peer-gate.ts";
import { PeerRegistry } from "./peer-registry.ts";
import { Relay } from "./relay.ts";
import type { RelayRequest, Routes } from "./relay-codec.ts";
import { dialThroughRelay } from "./relayed-connection.ts";
import { Seeds } from "./seeds.ts";
import { type DialTarget, type PeerAddress, PeerStream, type StreamOwner } from "./stream.ts";
import type { NodeAddressBook, PeerIdentity, Peers, PeersDisk, PeersHandler, PeersMap, PeersOptions } from "./types.ts";

/** Maximum number of accepted connections that have not completed their handshake. Further connections are closed. */
export const PEER_HANDSHAKES_MAX = 256;
/** A peer is dialed at least once a second, so one that has not answered for this long no longer runs. */
const TOO_OLD_MS = 5_000;

/**
 * Connects this node to all other nodes and reconnects when links break.
 *
 * Throws SHERD_PEERS_DAMAGED, SHERD_DATA_FORMAT or SHERD_DATA_OTHER_CLUSTER for a bad `peers` file, and
 * SHERD_CONFIG_INVALID for a bad seed.
 */
export function openPeers(
  env: Env,
  network: Network,
  disk: PeersDisk,
  options: PeersOptions,
  handler: PeersHandler,
): Peers {
  return new PeerNetwork(env, network, disk, options, handler);
}

/**
 * Sends and delivers messages, and runs the handshake of every stream. `LinkTable` decides whom to dial, and
 * `PeerGate`, `HandshakeValidator` and `CopyGuard` whom to accept.
 */
class PeerNetwork implements Peers, StreamOwner {
  readonly keyring: PeerGate;
  readonly #env: Env;
  readonly #network: Network;
  readonly #handler: PeersHandler;
  readonly #self: PeerIdentity;
  readonly #selfInfo: Hello["sender"];
  readonly #clusterIds: ClusterIdCheck;
  readonly #validator: HandshakeValidator;
  readonly #registry: PeerRegistry;
  readonly #copies: CopyGuard;
  readonly #gossip: Gossip;
  readonly #seeds: Seeds;
  readonly #links: LinkTable;
  readonly #relay: Relay;
  readonly #laneOf: (message: Uint8Array) => number;
  /** All open streams: connecting, handshaking, or part of a link. */
  readonly #streams = new Set<PeerStream>();
  /** When each member was last dropped because its release is too old. */
  readonly #tooOldAtMs = new Map<NodeId, number>();
  /** Time counted in ticks, so a stall of this process does not make peers look silent. */
  #nowMs = 0;
  #closed = false;
  readonly #warnings: RateLimitedLog;

  constructor(env: Env, network: Network, disk: PeersDisk, options: PeersOptions, handler: PeersHandler) {
    this.#env = env;
    this.#network = network;
    this.#handler = handler;
    const { self } = options;
    this.#self = self;
    const { nodeId: id, name, addresses, bootCounter, directoryId: directory } = self;
    this.#selfInfo = { id, name, addresses, bootCounter, directory };
    this.#registry = new PeerRegistry(env, disk, self, (node) => this.#links.has(node));
    this.keyring = new PeerGate(env, disk, options, this.#registry, handler);
    this.#seeds = new Seeds(env, options.seeds);
    this.#relay = new Relay(network);
    this.#laneOf = options.laneOf ?? (() => URGENT_LANE + 1);
    this.#warnings = new RateLimitedLog(env);
    this.#clusterIds = new ClusterIdCheck(options.map);
    this.#links = new LinkTable({
      env,
      self: id,
      registry: this.#registry,
      seeds: this.#seeds,
      dial: (address, expected, relay) => this.#dialStream(address, expected, relay),
      drop: (stream) => this.#drop(stream, "failed"),
    });
    this.#gossip = new Gossip(this.#registry, this.#links, handler, this.#warnings);
    this.#copies = new CopyGuard({
      self: this.#selfInfo,
      registry: this.#registry,
      links: this.#links,
      probe: (address) => this.#dialStream(address, undefined),
      resume: (stream, hello) => this.onHello(stream, hello),
    });
    const isBootstrapped = (): boolean => handler.isBootstrapped?.() ?? false;
    this.#validator = new HandshakeValidator(this.#clusterIds, this.#registry, this.#copies, options, isBootstrapped);
    this.#links.setMembers(options.map);
    this.#registry.save();
    network.listen((connection) => this.#accept(connection));
    this.#dialMissing();
  }

  // --- the `Peers` interface

  sendParts(to: NodeId, parts: readonly Uint8Array[]): void {
    this.send(to, parts);
  }

  send(to: NodeId, message: Uint8Array | readonly Uint8Array[], queuedBytesMax?: number, isImmutable?: boolean): void {
    assert(to !== this.#self.nodeId, "a node sends nothing to itself over the network");
    const link = this.#links.get(to);
    if (link?.carriesMessages() !== true) return;
    const lane = this.#laneOf(message instanceof Uint8Array ? message : (message[0] as Uint8Array));
    if (link.queue.push(lane, message, queuedBytesMax, isImmutable)) this.#links.markDirty(link);
    else link.droppedMessages += 1;
  }

  sendBusy(message: Uint8Array, isBlocked: boolean): void {
    for (const link of this.#links.values()) link.sendBusy(message, isBlocked);
  }

  queuedBytes(to: NodeId, lane?: number): number {
    return this.#links.get(to)?.queuedBytes(lane) ?? 0;
  }

  droppedMessages(to: NodeId): number {
    return this.#links.get(to)?.droppedMessages ?? 0;
  }

  writeQueued(): void {
    this.#links.writeQueued();
  }

  sendMark(to: NodeId): number {
    return this.#links.get(to)?.queue.mark ?? 0;
  }

  hasSent(to: NodeId, mark: number): boolean {
    return this.#links.get(to)?.queue.hasSent(mark) ?? true;
  }

  isUp(node: NodeId): boolean {
    return this.#links.get(node)?.up ?? false;
  }

  healthOf(node: NodeId): LinkHealth | undefined {
    return this.#links.get(node)?.health(this.#nowMs);
  }

  isTooOld(node: NodeId): boolean {
    return !this.isUp(node) && this.#nowMs - (this.#tooOldAtMs.get(node) ?? -Infinity) < TOO_OLD_MS;
  }

  hasBetterConnectedPeer(): boolean {
    return this.#links.routes.hasBetterConnectedPeer();
  }

  peersWithMoreLinks(): NodeId[] {
    return this.#links.routes.peersWithMoreLinks();
  }

  known(): NodeAddressBook {
    return this.#registry.nodes;
  }

  update(map: PeersMap): void {
    if (this.#closed) return;
    this.keyring.update(map);
    this.#clusterIds.update(map);
    this.#links.setMembers(map);
    this.#dialMissing();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const stream of this.#streams) stream.close();
    this.#streams.clear();
    this.#links.clear();
    this.#relay.close();
    this.#registry.save();
  }

  tick(elapsedTicks: number): void {
    if (this.#closed) return;
    this.#nowMs += elapsedTicks * TICK_MS;
    for (const stream of this.#streams) this.#checkStream(stream);
    this.#copies.tick();
    this.#relay.tick(elapsedTicks * TICK_MS);
    this.#links.tick(this.#nowMs, this.#warnings);
    this.#dialMissing();
    this.#registry.save();
  }

  // --- timers

  #checkStream(stream: PeerStream): void {
    if (stream.peer !== undefined && this.#refuseIfExcluded(stream, stream.peer)) return;
    const why = stream.checkTimeouts(this.#nowMs);
    if (why === undefined) return;
    if (why === "silent") {
      this.#env.log("warn", "a peer was silent for too long; the connection is closed", {
        peer: stream.peer?.name,
        remote: stream.remote,
      });
    }
    this.#drop(stream, "failed");
  }

  // --- opening and closing streams

  #dialMissing(): void {
    if (!this.#closed) this.#links.dialMissing(this.#nowMs);
  }

  #dialStream(address: PeerAddress, expected: NodeId | undefined, relay?: Link): PeerStream {
    const { host, port } = address;
    const stream = new PeerStream(this.#env, this, this.#nowMs, { host, port, expected, relay: relay?.node });
    this.#streams.add(stream);
    const through = relay?.outgoing?.target;
    if (through === undefined) stream.attach(this.#network.dial(host, port, stream));
    else {
      const request = { from: this.#self.nodeId, directory: this.#self.directoryId, to: expected as NodeId };
      stream.attach(dialThroughRelay(this.#env, this.#network, through, request, stream));
    }
    return stream;
  }

  /** Closes a stream and handles that like a close by the peer. */
  #drop(stream: PeerStream, reason: CloseReason): void {
    if (!this.#streams.has(stream)) return;
    stream.close();
    this.onEnd(stream, reason);
  }

  // --- stream events

  #accept(connection: Connection): ConnectionHandler {
    const stream = new PeerStream(this.#env, this, this.#nowMs, undefined);
    stream.attach(connection);
    let handshaking = 0;
    for (const other of this.#streams) if (other.target === undefined && other.peer === undefined) handshaking += 1;
    if (this.#closed || handshaking >= PEER_HANDSHAKES_MAX) stream.close();
    else this.#streams.add(stream);
    return stream;
  }

  onOpen(stream: PeerStream): void {
    stream.startedMs = this.#nowMs;
    if (!this.keyring.isLocked || stream.challenge.proof !== undefined)
      return this.#sendHello(stream, stream.target?.expected);
    this.onBroken(stream, "SHERD_PEER_SECRET", `the node at ${stream.remote} has not proved the cluster's secret.`);
  }

  #sendHello(stream: PeerStream, expected: NodeId | undefined): void {
    const cluster = this.#clusterIds.idToSend(stream);
    stream.gossipedVersion = this.#registry.version;
    const gossip = [...this.#registry.nodes.values()];
    stream.sendHello({ cluster, expected, sender: this.#selfInfo, gossip, levels: this.#validator.advertisedLevels });
  }

  onHello(stream: PeerStream, hello: Hello): void {
    const { sender } = hello;
    const isAdmitted = this.keyring.admits(stream, sender.id);
    if (!isAdmitted && this.keyring.isLocked) {
      const { code, detail } = this.#validator.reasonToExclude(stream, sender) ?? unproven(sender);
      return this.#refuse(stream, code, detail);
    }
    if (this.#registry.isSelf(sender)) return this.#onReachedSelf(stream);
    const result = this.#validator.validate(stream, hello, this.#links.isMember(sender.id), this.#links.clusterSize);
    if (result.kind === "refuse" && result.code === "SHERD_PEER_VERSION") return this.#dropOld(stream, sender, result);
    if (result.kind === "refuse") return this.#refuse(stream, result.code, result.detail);
    if (result.kind === "shut down") return this.#shutDown(result.code, result.detail);
    if (result.kind === "reply only") return this.#replyWithoutAccepting(stream, sender, result.why);
    if (!isAdmitted || result.kind === "drop") return this.#drop(stream, "failed");
    if (result.kind === "hold") return;
    this.#gossip.onHandshake(hello, this.#nowMs);
    for (const node of hello.gossip) this.#learn(node);
    if (stream.closed) return;
    if (!this.keyring.isDirect(stream, sender)) this.#onIndirect(stream, sender);
    else if (stream.target === undefined) this.#acceptIncoming(stream, hello);
    else if (stream.target.expected === sender.id) this.#acceptOutgoing(stream, sender);
    else this.#links.onReachedOtherNode(stream, stream.target, sender.id, this.#nowMs);
  }

  /**
   * A seed or a stale address led back to this node. The accepting end replies with a hello, and the dialing end closes
   * the stream.
   */
  #onReachedSelf(stream: PeerStream): void {
    if (stream.target === undefined) {
      this.#sendHello(stream, undefined);
      return;
    }
    this.#seeds.wasSelf(stream);
    this.#drop(stream, "failed");
  }

  #refuse(stream: PeerStream, code: ErrorCode, detail: string): void {
    this.#logError(code, stream, detail);
    // A removed node stops only if the refusal names the cluster id that it has presented.
    const presented = code === "SHERD_NODE_REMOVED" ? stream.receivedClusterId : undefined;
    const cluster = presented ?? this.#clusterIds.idToReplyWith(stream.receivedClusterId);
    stream.sendRefusal({ code, cluster, node: this.#self.nodeId, detail });
    this.#drop(stream, "failed");
  }

  /** Older releases know no refusal for this that they would survive. They see a node that is down. */
  #dropOld(stream: PeerStream, { id }: NodeInfo, { code, detail }: { code: ErrorCode; detail: string }): void {
    if (this.#links.isMember(id)) this.#tooOldAtMs.set(id, this.#nowMs);
    this.#warnings.log(this.#nowMs, "error", `${code} ${id}`, new SherdError(code, detail).message, {});
    this.#drop(stream, "failed");
  }

  /** Refuses a connected peer that has since become too old or was removed. Returns true if the peer was refused. */
  #refuseIfExcluded(stream: PeerStream, node: NodeInfo): boolean {
    const why = this.#validator.reasonToExclude(stream, node);
    if (why !== undefined) this.#refuse(stream, why.code, why.detail);
    return why !== undefined;
  }

  /** Sends this node's hello without accepting the sender. The sender validates the hello and closes the stream. */
  #replyWithoutAccepting(stream: PeerStream, { id, name }: NodeInfo, why: string): void {
    const fields = { node: name, remote: stream.remote };
    this.#warnings.log(this.#nowMs, "warn", `apart ${id}`, `a node is not accepted as a peer: ${why}`, fields);
    if (stream.target === undefined) this.#sendHello(stream, id);
    else this.#drop(stream, "failed");
  }

  /** Completes the handshake of an incoming stream whose hello was valid. */
  #acceptIncoming(stream: PeerStream, hello: Hello): void {
    const { sender } = hello;
    this.#sendHello(stream, sender.id);
    // The dialer wanted another node, or was probing a seed. It has this node's hello now, and closes the stream.
    if (hello.expected !== this.#self.nodeId) return;
    const link = this.#links.getOrCreate(sender.id);
    const before = link.incoming;
    if (before !== undefined) this.#drop(before, "ended");
    stream.accept(sender);
    link.incoming = stream;
    link.isPortClosed = false;
    link.backoff.reset();
    this.#links.dial(link);
    link.reportChanges(this.#handler, this.#nowMs);
  }

  /** Completes the handshake of an outgoing stream that reached the expected node. */
  #acceptOutgoing(stream: PeerStream, sender: NodeInfo): void {
    const link = this.#links.getOrCreate(sender.id);
    this.#clusterIds.onHandshake(stream.target as PeerAddress);
    assert(link.outgoing === stream, "a link has one outgoing stream");
    stream.accept(sender);
    link.onOutgoingReady(stream.target as DialTarget, this.#nowMs);
    link.reportChanges(this.#handler, this.#nowMs);
  }

  /** Both ends learn the current addresses, and the dialer then uses the advertised one. */
  #onIndirect(stream: PeerStream, sender: NodeInfo): void {
    this.#seeds.answered(stream, this.#nowMs);
    if (stream.target?.expected === sender.id) this.#replyWithoutAccepting(stream, sender, NOT_ADVERTISED);
    else if (stream.target === undefined) this.#sendHello(stream, sender.id);
    else this.#drop(stream, "failed");
  }

  onJoinRequest(stream: PeerStream, joinRequest: JoinRequest): void {
    this.keyring.onJoinRequest(stream, joinRequest, (reply) => {
      if (stream.closed) return;
      stream.sendJoinReply(reply);
      this.#drop(stream, "failed");
    });
  }

  /** A join reply is unexpected here: this node is already a member and sends no join requests. */
  onJoinReply(stream: PeerStream): void {
    this.#drop(stream, "failed");
  }

  onRefusal(stream: PeerStream, refusal: Refusal): void {
    const { code, cluster, node } = refusal;
    if (!this.keyring.believes(stream)) return this.#drop(stream, "failed");
    const isFirstDemand = code === "SHERD_PEER_SECRET" && this.keyring.onProofDemanded(stream);
    const retryTarget = this.#clusterIds.retryWithOriginalId(refusal, stream);
    if (retryTarget === undefined && !isFirstDemand) this.#logError(code, stream, refusal.detail);
    this.#drop(stream, "failed");
    // Only seeds are redialed here. A link redials by itself.
    if (retryTarget !== undefined && retryTarget.expected === undefined) this.#dialStream(retryTarget, undefined);
    // A refusal from another cluster must not shut this node down.
    if (cluster !== (stream.sentClusterId ?? this.#clusterIds.idToReplyWith(undefined))) return;
    const who = this.#registry.get(node)?.name ?? node;
    if (FATAL_REFUSALS.has(code) && !this.#clusterIds.isRemoved(node))
      this.#shutDown(code, `Refused by ${who}: ${refusal.detail}`);
  }

  onRelayRequest(stream: PeerStream, request: RelayRequest): void {
    const address = this.#links.routes.addressFor(request);
    if (address !== undefined && !this.#relay.open(stream, request, address))
      this.#warnings.log(this.#nowMs, "warn", "relay", "this node relays too many connections to accept another", {});
    // This leaves the connection open if the relay has taken it over.
    this.#drop(stream, "failed");
  }

  onRoutes(stream: PeerStream, routes: Routes): void {
    const sender = (stream.peer as NodeInfo).id;
    this.#links.onRoutes(sender, routes, (link) => link.reportChanges(this.#handler, this.#nowMs));
  }

  /** A ping on the message stream waits behind messages, so only the control stream measures the network. */
  onRoundTrip(stream: PeerStream, ms: number): void {
    const link = this.#links.get((stream.peer as NodeInfo).id);
    if (link?.controlStream === stream) link.onRoundTrip(ms);
  }

  onGossip(stream: PeerStream, nodes: readonly NodeInfo[]): void {
    const rejection = this.#copies.checkGossip(nodes, false);
    if (rejection !== undefined) return this.#refuse(stream, rejection.code, rejection.detail);
    for (const node of nodes) this.#learn(node);
  }

  onMessage(stream: PeerStream, message: Uint8Array): void {
    this.#handler.onMessage((stream.peer as NodeInfo).id, message);
  }

  onFragment(stream: PeerStream, bytes: number): void {
    this.#handler.onFragment((stream.peer as NodeInfo).id, bytes);
  }

  onAckDue(stream: PeerStream): void {
    this.#links.get((stream.peer as NodeInfo).id)?.writeQueued();
  }

  onAck(stream: PeerStream, bytes: number): void {
    const link = this.#links.get((stream.peer as NodeInfo).id);
    if (link?.messageStream === stream && link.onAck(bytes)) this.#env.requestIteration();
  }

  onDrain(stream: PeerStream): void {
    const link = stream.peer === undefined ? undefined : this.#links.get(stream.peer.id);
    if (link?.messageStream !== stream) return link?.resendBusyEnd();
    link.queue.drained();
    link.writeQueued();
    // Large messages and replies wait outside the queue until it has room.
    this.#env.requestIteration();
  }

  onBroken(stream: PeerStream, code: ErrorCode, detail: string): void {
    this.#logError(code, stream, detail);
    this.#drop(stream, "failed");
  }

  onEnd(stream: PeerStream, reason: CloseReason): void {
    if (!this.#streams.delete(stream)) return;
    this.#links.onEnd(stream, reason, this.#nowMs)?.reportChanges(this.#handler, this.#nowMs);
  }

  // --- gossip

  #learn(node: NodeInfo): void {
    if (this.#closed) return;
    if (node.id !== this.#self.nodeId) return this.#gossip.onOtherNode(node, this.#nowMs);
    const conflict = this.#registry.checkSelf([node]);
    if (conflict !== undefined) this.#shutDown(conflict.code, conflict.detail);
  }

  /**
   * Closes all connections and tells the handler that this node must shut down, because it may no longer act under its
   * id.
   */
  #shutDown(code: ErrorCode, detail: string): void {
    if (this.#closed) return;
    this.close();
    this.#handler.onRefused(code, detail);
  }

  // --- rate-limited logging

  #logError(code: ErrorCode, stream: PeerStream, detail: string): void {
    this.#warnings.log(this.#nowMs, "error", `${code} ${stream.remote}`, new SherdError(code, detail).message, {
      remote: stream.remote,
    });
  }
}
