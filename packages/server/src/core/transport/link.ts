import { assert, type NodeId, type RateLimitedLog } from "../base/index.ts";
import type { CloseReason, Env, LinkHealth, PeerLinksHandler } from "../env/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { DirectProbe, RELAY_PING_MS } from "./direct-probe.ts";
import { PEER_PING_MS } from "./limits.ts";
import { LinkQuality } from "./link-quality.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import { isRelay, type Route } from "./relay-codec.ts";
import { SendQueue } from "./send-queue.ts";
import type { DialTarget, PeerAddress, PeerStream } from "./stream.ts";

const PEER_REDIAL_MS_MIN = 50;
const PEER_REDIAL_MS_MAX = 1_000;
/**
 * Immediate redials after a link breaks. A dying process may still accept the first connection and refuse only the
 * next.
 */
const PEER_REDIALS_AT_ONCE = 3;

/** Exponential backoff for redialing, with jitter so that nodes that lost each other do not retry in lockstep. */
export class Backoff {
  readonly #env: Env;
  #pauseMs = PEER_REDIAL_MS_MIN;
  atMs = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  /** Allows the next attempt immediately and returns to the shortest delay. */
  reset(): void {
    this.#pauseMs = PEER_REDIAL_MS_MIN;
    this.atMs = 0;
  }

  failed(nowMs: number): void {
    const jitter = (this.#env.random32() >>> 0) / 0x1_0000_0000;
    this.atMs = nowMs + this.#pauseMs * (0.5 + jitter / 2);
    this.#pauseMs = Math.min(this.#pauseMs * 2, PEER_REDIAL_MS_MAX);
  }

  /** Delays the next attempt by a fixed time. */
  pause(nowMs: number, pauseMs: number): void {
    this.atMs = nowMs + pauseMs;
  }
}

/**
 * The link to one peer, which consists of two streams and a send queue. Each node has dialed one of the streams. One is
 * the message stream. The other, the control stream, is nearly idle, so an urgent frame on it never waits behind
 * messages.
 */
export class Link {
  readonly node: NodeId;
  readonly queue: SendQueue;
  readonly backoff: Backoff;
  readonly quality: LinkQuality = new LinkQuality();
  /** True if a relay reached the peer when the last direct dial began. A failure then lies with the path, not the peer. */
  hadRelay = false;
  /** True if the next tick should dial through a relay. */
  needsRelay = false;
  /** The relay of the last outgoing stream that completed its handshake. */
  outgoingRelay: NodeId | undefined;
  /** The relay of the incoming stream, as the peer has last reported it. */
  #incomingRelay: NodeId | undefined;
  /** Exists while the outgoing stream is relayed and ready. */
  probe: DirectProbe | undefined;
  /** The stream that this node dialed. It is ready once its `peer` is set. */
  outgoing: PeerStream | undefined;
  /** The stream that the peer dialed, once its handshake has been accepted. */
  incoming: PeerStream | undefined;
  /** The state last reported to the handler. */
  up = false;
  /** True if the link has been up and the exit of the peer's process has not been reported since. */
  #mayReportExit = false;
  /** True if dialing `#provenAddress` failed with ECONNREFUSED, here or on the relay. The peer's process has exited. */
  isPortClosed = false;
  /** The address of the last outgoing stream that completed its handshake, unless that was relayed. */
  #provenAddress: PeerAddress | undefined;
  /** Remaining redials that skip the backoff. */
  #redialsAtOnce: number = PEER_REDIALS_AT_ONCE;
  #pingedMs = 0;
  #hasOutgoingEnded = false;
  /** A message that backpressure has held back. It tells the peer that this node's event loop is running again. */
  #unsentBusyEnd: Uint8Array | undefined;
  /** True if the link has been given messages since the last `Peers.writeQueued`. */
  dirty = false;
  /** The messages that did not fit into the queue. */
  droppedMessages = 0;
  /** The value of `droppedMessages` at the last call of `logDropped`. */
  #droppedMessagesLogged = 0;
  /** At most two addresses to dial, best first: the one that the peer advertises and the one where it was reached. */
  #addresses: PeerAddress[] = [];

  readonly #isMessageStreamOutgoing: boolean;

  constructor(env: Env, self: NodeId, node: NodeId) {
    this.node = node;
    this.#isMessageStreamOutgoing = self < node;
    this.queue = new SendQueue(env);
    this.backoff = new Backoff(env);
  }

  /** Logs a warning if the queue has dropped messages since the last call. */
  logDropped(warnings: RateLimitedLog, nowMs: number, peer: string | undefined): void {
    const messages = this.droppedMessages - this.#droppedMessagesLogged;
    if (messages === 0) return;
    const fields = { peer, queuedBytes: this.queue.bytes, messages };
    const what = "messages to a peer that reads too slowly were dropped";
    warnings.log(nowMs, "warn", `queue ${this.node}`, what, fields);
    this.#droppedMessagesLogged = this.droppedMessages;
  }

  /** The control stream, if it has completed its handshake. */
  get controlStream(): PeerStream | undefined {
    const stream = this.#isMessageStreamOutgoing ? this.incoming : this.outgoing;
    return stream?.peer === undefined ? undefined : stream;
  }

  /** See `PeerLinks.queuedBytes`. */
  queuedBytes(lane: number | undefined): number {
    return lane === undefined ? this.queue.bytes : this.queue.bytesAhead(lane);
  }

  /** Writes what the message stream can take now, with an acknowledgement if one is due. */
  writeQueued(): void {
    const stream = this.messageStream;
    if (stream === undefined || stream.hasBackpressure) return;
    const bytes = stream.takeBytesToAcknowledge();
    if (bytes > 0) this.queue.acknowledge(bytes);
    this.queue.writeTo(stream);
  }

  /** Returns true if messages have waited for this acknowledgement. */
  onAck(bytes: number): boolean {
    this.queue.onAck(bytes);
    if (this.queue.bytes === 0) return false;
    this.writeQueued();
    return true;
  }

  onRoundTrip(ms: number): void {
    this.quality.onRoundTrip(ms);
    this.queue.window.onRoundTrip(this.quality.roundTripMs ?? ms);
  }

  /** See `PeerLinks.sendBusy`. */
  sendBusy(message: Uint8Array, isBlocked: boolean): void {
    const control = this.controlStream;
    this.#unsentBusyEnd = undefined;
    if (control === undefined) return;
    if (!control.hasBackpressure) control.sendBusy(message, isBlocked);
    else if (!isBlocked) this.#unsentBusyEnd = message;
  }

  /** Call when a stream has drained. */
  resendBusyEnd(): void {
    if (this.#unsentBusyEnd !== undefined) this.sendBusy(this.#unsentBusyEnd, false);
  }

  /** Call every tick. While the peer's event loop is blocked, its message stream is silent, and must not time out. */
  tolerateBlockedPeer(): void {
    if ((this.controlStream?.blockedNotices ?? 0) > 0) this.messageStream?.restartSilenceTimeout();
  }

  /** Call every tick. If the outgoing stream is ready, sends the registry's new changes and, when due, a ping. */
  sendGossipAndPing(registry: PeerRegistry, nowMs: number): void {
    const { outgoing } = this;
    if (outgoing?.peer === undefined) return;
    if (outgoing.gossipedVersion < registry.version && !outgoing.hasBackpressure) {
      outgoing.sendGossip(registry.changedSince(outgoing.gossipedVersion));
      outgoing.gossipedVersion = registry.version;
    }
    const watchesRelay = this.probe?.isAnswered === true && !outgoing.awaitsPong;
    if (nowMs - this.#pingedMs >= (watchesRelay ? RELAY_PING_MS : PEER_PING_MS)) {
      this.#pingedMs = nowMs;
      if (outgoing.takeNeedsPing()) outgoing.sendPing();
    }
  }

  get address(): PeerAddress | undefined {
    return this.#addresses[0];
  }

  /** The process with which a stream has completed its handshake, if any. */
  get peer(): NodeInfo | undefined {
    return this.outgoing?.peer ?? this.incoming?.peer;
  }

  get isFirstDialPending(): boolean {
    return !this.#hasOutgoingEnded && this.outgoing !== undefined && !this.isOutgoingReady;
  }

  /** True if the outgoing stream has completed its handshake. */
  get isOutgoingReady(): boolean {
    return this.outgoing?.peer !== undefined;
  }

  /**
   * The stream that carries the messages of both directions, if it has completed its handshake. It is the one that the
   * node with the lower id has dialed, so both ends agree. One stream per direction would double the number of packets,
   * because TCP acknowledgements could not piggyback on replies.
   */
  get messageStream(): PeerStream | undefined {
    const stream = this.#isMessageStreamOutgoing ? this.outgoing : this.incoming;
    return stream?.peer === undefined ? undefined : stream;
  }

  /**
   * True if the link is up at either end. The peer's end can be up as soon as it has this node's hello, and its first
   * requests need their replies. One stream alone carries nothing: Raft would otherwise keep a leader to which no node
   * forwards requests.
   */
  carriesMessages(): boolean {
    const { messageStream, incoming, outgoing } = this;
    return messageStream !== undefined && incoming !== undefined && outgoing?.sentClusterId !== undefined;
  }

  get route(): Route {
    if (this.up) return this.outgoingRelay ?? "direct";
    if (this.isOutgoingReady) return this.outgoingRelay === undefined ? "one-way" : "unreachable";
    return this.isPortClosed && this.incoming === undefined ? "exited" : "unreachable";
  }

  /** Call with the route by which the peer says that it reaches this node. */
  onPeerRoute(route: Route): void {
    if (route === "direct") this.#incomingRelay = undefined;
    else if (isRelay(route)) this.#incomingRelay = route;
  }

  get #relay(): NodeId | undefined {
    return this.outgoingRelay ?? this.#incomingRelay;
  }

  health(nowMs: number): LinkHealth {
    const { roundTripMs, breaks } = this.quality;
    const isUnstable = this.quality.isUnstable(nowMs);
    if (!this.up) return { state: "down", relay: undefined, roundTripMs: undefined, breaks, isUnstable };
    const relay = this.#relay;
    return { state: relay === undefined ? "direct" : "relayed", relay, roundTripMs, breaks, isUnstable };
  }

  /** Removes a closed stream. If it carried the messages, the send queue is dropped too. */
  remove(stream: PeerStream): void {
    const outgoing = this.outgoing === stream;
    assert(outgoing || this.incoming === stream, "a link removes a stream that it has");
    if (outgoing) this.outgoing = undefined;
    else this.incoming = undefined;
    if (outgoing === this.#isMessageStreamOutgoing) this.queue.clear();
  }

  /** True if both streams have completed their handshakes with the same process of the peer. */
  get usable(): boolean {
    const dialed = this.outgoing?.peer;
    const accepted = this.incoming?.peer;
    return dialed !== undefined && accepted !== undefined && dialed.bootCounter === accepted.bootCounter;
  }

  /** Call when the outgoing stream has completed its handshake with the peer. */
  onOutgoingReady({ host, port, relay }: DialTarget, nowMs: number): void {
    this.outgoingRelay = relay;
    this.#provenAddress = relay === undefined ? { host, port } : undefined;
    if (this.#provenAddress === undefined) this.probe = new DirectProbe();
    else this.preferAddress(this.#provenAddress);
    this.isPortClosed = false;
    this.#pingedMs = nowMs;
  }

  /** Removes the closed outgoing stream. Returns true if the caller should redial immediately. */
  outgoingEnded(reason: CloseReason, nowMs: number): boolean {
    const stream = this.outgoing as PeerStream;
    const wasReady = stream.peer !== undefined;
    const wasDirect = stream.target?.relay === undefined;
    this.remove(stream);
    this.probe = undefined;
    this.#hasOutgoingEnded = true;
    // A direct path that connects, but keeps falling silent, is no better than one that does not connect.
    const keepsFailing = reason === "failed" && this.quality.isUnstable(nowMs);
    this.needsRelay = wasDirect && (wasReady ? keepsFailing : this.hadRelay);
    if (wasReady && nowMs - stream.startedMs >= PEER_REDIAL_MS_MAX) {
      this.#redialsAtOnce = PEER_REDIALS_AT_ONCE;
      this.backoff.reset();
    }
    if (reason === "refused" && sameAddress(stream.target, this.#provenAddress)) this.isPortClosed = true;
    if (reason === "ended" && this.#redialsAtOnce > 0) {
      this.#redialsAtOnce -= 1;
      return true;
    }
    // The first address may have changed since this stream was dialed, and has then not been tried yet.
    if (!wasReady && wasDirect && sameAddress(stream.target, this.address)) this.rotateAddresses();
    this.backoff.failed(nowMs);
    return false;
  }

  /**
   * Call when the peer has restarted, possibly at a new address. Returns the stale streams, which the caller must
   * close.
   */
  onPeerRestart(info: NodeInfo): PeerStream[] {
    const address = peerAddress(info);
    this.preferAddress(address);
    this.#redialsAtOnce = PEER_REDIALS_AT_ONCE;
    this.#incomingRelay = undefined;
    const stale: PeerStream[] = [];
    for (const stream of [this.outgoing, this.incoming]) {
      if (stream === undefined) continue;
      const { peer, target } = stream;
      const fits =
        peer === undefined
          ? sameAddress(target, address)
          : peer.bootCounter === info.bootCounter && peer.directory === info.directory;
      if (!fits) stale.push(stream);
    }
    return stale;
  }

  /** Reports state changes since the last call to the handler. Must be called after every change to the streams. */
  reportChanges(handler: PeerLinksHandler, nowMs: number): void {
    if (this.usable !== this.up) {
      this.up = !this.up;
      if (this.up) {
        this.#mayReportExit = true;
        this.isPortClosed = false;
        this.quality.onUp(nowMs, ((this.outgoing as PeerStream).peer as NodeInfo).bootCounter);
        handler.onUp(this.node);
      } else {
        this.quality.onDown(nowMs, this.#relay !== undefined);
        handler.onDown(this.node, false);
      }
    }
    if (this.#mayReportExit && this.route === "exited") {
      this.#mayReportExit = false;
      handler.onDown(this.node, true);
    }
  }

  preferAddress(address: PeerAddress): void {
    // A bootstrap plan may not know a node's address yet.
    if (address.host === "" || address.port === 0) return;
    this.#addresses = [address, ...this.#addresses.filter((other) => !sameAddress(other, address))].slice(0, 2);
  }

  addFallbackAddress(address: PeerAddress): void {
    const [first] = this.#addresses;
    if (first === undefined || sameAddress(first, address)) this.#addresses = [address];
    else this.#addresses = [first, address];
  }

  /** Moves the first address, which failed, to the end of the list. */
  rotateAddresses(): void {
    const first = this.#addresses.shift();
    if (first !== undefined) this.#addresses.push(first);
  }
}

export function peerAddress(info: NodeInfo): PeerAddress {
  return { host: info.addresses.host, port: info.addresses.peerPort };
}

function sameAddress(left: PeerAddress | undefined, right: PeerAddress | undefined): boolean {
  return left?.host === right?.host && left?.port === right?.port;
}
