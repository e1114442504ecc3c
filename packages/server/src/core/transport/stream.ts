import { assert, ByteWriter, type ClusterId, type ErrorCode, type Level, type NodeId, u32At } from "../base/index.ts";
import type { CloseReason, Connection, ConnectionHandler, Env } from "../env/index.ts";
import type { JoinReply, JoinRequest, NodeInfo } from "../replication/cluster/index.ts";
import { Challenge, type Keyring } from "./challenge.ts";
import {
  FRAME_ACK,
  FRAME_BUSY,
  FRAME_CHALLENGE,
  FRAME_FRAGMENT,
  FRAME_GOSSIP,
  FRAME_HELLO,
  FRAME_JOIN_REPLY,
  FRAME_JOIN_REQUEST,
  FRAME_MESSAGES,
  FRAME_PING,
  FRAME_PONG,
  FRAME_REFUSE,
  FRAME_RELAY_REQUEST,
  FRAME_ROUTES,
  FRAME_SIGNED,
  type Hello,
  MalformedPeerBytes,
  PEER_PROTOCOL_VERSION,
  PING_BODY,
  PONG_BODY,
  PREAMBLE_BYTES,
  type Refusal,
  readGossip,
  readHello,
  readPreamble,
  readRefusal,
  writeHello,
  writeNodes,
  writePreamble,
  writeRefusal,
} from "./codec.ts";
import { FRAGMENT_HEADER_BYTES, FragmentAssembler } from "./fragments.ts";
import { FrameReader, forEachMessage } from "./frame-reader.ts";
import { beginFrame, endFrame } from "./frames.ts";
import { encodeJoinReply, encodeJoinRequest, readJoinReply, readJoinRequest } from "./join-codec.ts";
import {
  BACKPRESSURE_TICKS_MIN,
  PEER_BUSY_GAP_MS,
  PEER_BUSY_SILENCE_MS,
  PEER_DIAL_MS,
  PEER_FRAME_BYTES_MAX,
  PEER_HANDSHAKE_MS,
  PEER_HELLO_BYTES_MAX,
  PEER_SILENCE_MS,
} from "./limits.ts";
import { type RelayRequest, type Routes, readRelayRequest, readRoutes, writeRoutes } from "./relay-codec.ts";
import { ACK_BYTES } from "./send-window.ts";

export interface PeerAddress {
  readonly host: string;
  readonly port: number;
}

export interface DialTarget extends PeerAddress {
  readonly expected: NodeId | undefined;
  /** The node through which the stream is dialed, if it is not dialed directly. */
  readonly relay?: NodeId | undefined;
  readonly skipsChallenge?: boolean;
}

type OpenConnectionHandler = Omit<ConnectionHandler, "onOpen">;

/** Receives the events of a stream. No method is called after `close`. */
export interface StreamOwner {
  readonly keyring: Keyring;
  /** An outgoing stream has connected, and any challenge is answered. The owner must send a hello or a join request. */
  onOpen(stream: PeerStream): void;
  /** Called at most once per stream. The owner calls `accept`, or refuses the peer and closes the stream. */
  onHello(stream: PeerStream, hello: Hello): void;
  onRefusal(stream: PeerStream, refusal: Refusal): void;
  /** An incoming stream sent a join request instead of a hello. The owner sends a join reply or closes the stream. */
  onJoinRequest(stream: PeerStream, joinRequest: JoinRequest): void;
  onJoinReply(stream: PeerStream, reply: JoinReply): void;
  /** An incoming stream asks to be relayed. The owner calls `handOver`, or closes the stream. */
  onRelayRequest?(stream: PeerStream, request: RelayRequest): void;
  onRoutes?(stream: PeerStream, routes: Routes): void;
  /** The dialing side has measured the round trip of a ping. */
  onRoundTrip?(stream: PeerStream, ms: number): void;
  onGossip(stream: PeerStream, nodes: readonly NodeInfo[]): void;
  onMessage(stream: PeerStream, message: Uint8Array): void;
  onFragment?(stream: PeerStream, bytes: number): void;
  /** The peer has received this many more bytes of messages. */
  onAck?(stream: PeerStream, bytes: number): void;
  /** The owner must call `takeBytesToAcknowledge` as soon as it can write. */
  onAckDue?(stream: PeerStream): void;
  onDrain(stream: PeerStream): void;
  /** The peer closed the stream, or the connection could not be established. */
  onEnd(stream: PeerStream, reason: CloseReason): void;
  /** The peer sent malformed data or uses another protocol version. The stream is already closed. */
  onBroken(stream: PeerStream, code: ErrorCode, detail: string): void;
}

/**
 * One TCP connection to a peer, in the protocol of docs/formats/peer.md. Each side sends a preamble with the protocol
 * version and a hello with its identity, and then frames. Both sides may send messages. The dialing side also sends
 * gossip and pings, and the accepting side replies to the pings.
 *
 * Malformed input can cause nothing worse than `onBroken`.
 */
export class PeerStream implements ConnectionHandler {
  /** For an outgoing stream, the address and the expected node (none for a seed). Undefined for an incoming stream. */
  readonly target: DialTarget | undefined;
  /** The peer's identity, once the handshake has been accepted. */
  peer: NodeInfo | undefined;
  /** The cluster ids in the hello that this node sent and in the hello that it received. */
  sentClusterId: ClusterId | undefined;
  receivedClusterId: ClusterId | undefined;
  /** The highest format level that the peer supports. Release 0.1.0 does not tell. */
  peerLevel: Level = 1;
  /** Start of the current timeout, on the owner's clock: when the stream was created, and later when it connected. */
  startedMs: number;
  /** True while the connection applies backpressure. Nothing may be written until it drains. */
  hasBackpressure = false;
  closed = false;
  /** The version of the peer registry up to which changes were sent to the peer. */
  gossipedVersion = 0;
  /** The number of consecutive busy frames in which the peer has said that a long command blocks its event loop. */
  blockedNotices = 0;
  peerRoutes: Routes | undefined;
  readonly challenge: Challenge;

  readonly #env: Env;
  readonly #owner: StreamOwner;
  readonly #reader: FrameReader;
  readonly #fragments: FragmentAssembler = new FragmentAssembler();
  #unacknowledgedBytes = 0;
  #connection: Connection | undefined;
  /** Receives the connection's events after `handOver`. */
  #successor: OpenConnectionHandler | undefined;
  #sentRoutes: Routes | undefined;
  /** When the first ping after the last pong was sent. */
  #pingSentMs: number | undefined;
  /** The next ping passes this measurement on to the peer. */
  #unsentRoundTripMs: number | undefined;
  /** The bytes of the peer's preamble received so far. */
  readonly #preamble = new Uint8Array(PREAMBLE_BYTES);
  #preambleLength = 0;
  #preambleSent = false;
  #helloSeen = false;
  /** The frame that follows a challenge, if that has not drained yet. */
  #heldFrame: Uint8Array | undefined;
  /** True while an outgoing stream is not yet connected. */
  #connecting: boolean;
  #lastActiveMs: number;
  /** True if the peer has shown activity since the last tick. */
  #wasActive = false;
  #backpressureTicks = 0;
  /** Whether messages were received, and whether messages were sent, since the last `takeNeedsPing`. */
  #receivedMessages = false;
  #sentMessages = false;
  readonly #onBody = (body: Uint8Array): boolean => this.#handleFrame(body);
  readonly #onMessage = (message: Uint8Array): boolean => {
    this.#owner.onMessage(this, message);
    return !this.closed;
  };

  constructor(env: Env, owner: StreamOwner, nowMs: number, target: DialTarget | undefined) {
    this.#env = env;
    this.#owner = owner;
    this.target = target;
    this.#connecting = target !== undefined;
    this.startedMs = nowMs;
    this.#lastActiveMs = nowMs;
    this.challenge = new Challenge(env, owner.keyring);
    this.#reader = new FrameReader(env, PEER_HELLO_BYTES_MAX);
  }

  /** Call right after constructing an outgoing stream, and before an incoming stream receives any data. */
  attach(connection: Connection): void {
    this.#connection = connection;
  }

  #isOutgoing(): boolean {
    return this.target !== undefined;
  }

  get remote(): string {
    return (this.#connection as Connection).remote;
  }

  /** Completes the handshake with `peer`, and allows frames of full size. */
  accept(peer: NodeInfo): void {
    this.peer = peer;
    this.#reader.bodyBytesMax = PEER_FRAME_BYTES_MAX;
  }

  /** Ends this stream, but leaves its connection open. The caller must close that. */
  handOver(successor: OpenConnectionHandler): Connection {
    this.closed = true;
    this.#successor = successor;
    return this.#connection as Connection;
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.#connection?.close();
  }

  /**
   * Call every tick. Returns "late" if connecting or the handshake timed out, and "silent" if an accepted peer timed
   * out.
   */
  checkTimeouts(nowMs: number): "late" | "silent" | undefined {
    if (this.#wasActive) this.#lastActiveMs = nowMs;
    this.#wasActive = false;
    this.#backpressureTicks = this.hasBackpressure ? this.#backpressureTicks + 1 : 0;
    const busyMsMax = this.blockedNotices === 1 ? PEER_BUSY_SILENCE_MS : PEER_BUSY_GAP_MS;
    const silenceMsMax = this.blockedNotices === 0 ? PEER_SILENCE_MS : busyMsMax;
    if (this.peer !== undefined) return nowMs - this.#lastActiveMs > silenceMsMax ? "silent" : undefined;
    const dialMs = (this.target?.relay === undefined ? 1 : 2) * PEER_DIAL_MS;
    const handshakeMs = (this.challenge.isUsed ? 2 : 1) * PEER_HANDSHAKE_MS;
    return nowMs - this.startedMs > (this.#connecting ? dialMs : handshakeMs) ? "late" : undefined;
  }

  /** Call after `checkTimeouts`. */
  silentMs(nowMs: number): number {
    return nowMs - this.#lastActiveMs;
  }

  get awaitsPong(): boolean {
    return this.#pingSentMs !== undefined;
  }

  /** Restarts the timeout for silence, as if the peer had sent something. */
  restartSilenceTimeout(): void {
    this.#wasActive = true;
  }

  /** Returns true if a ping is needed, because at least one direction has carried no message since the last call. */
  takeNeedsPing(): boolean {
    const needsPing = !this.#receivedMessages || !this.#sentMessages;
    this.#receivedMessages = false;
    this.#sentMessages = false;
    return needsPing;
  }

  /** Returns 0 if no acknowledgement is due. */
  takeBytesToAcknowledge(): number {
    const bytes = this.#unacknowledgedBytes < ACK_BYTES ? 0 : Math.min(this.#unacknowledgedBytes, 0xffff_ffff);
    this.#unacknowledgedBytes -= bytes;
    return bytes;
  }

  // --- writing

  /** Writes a complete frame of messages from the caller's buffer. The result is that of `Connection.write`. */
  writeFrame(frame: Uint8Array): boolean {
    this.#sentMessages = true;
    return this.#write(frame);
  }

  #write(frame: Uint8Array): boolean {
    assert(!this.hasBackpressure && !this.closed, "a stream is written to only while it can take more");
    const isAccepted = (this.#connection as Connection).write(frame);
    this.hasBackpressure = !isAccepted;
    return isAccepted;
  }

  sendHello(hello: Hello): void {
    this.sentClusterId = hello.cluster;
    this.#send((out) => writeHello(out, hello));
  }

  sendRefusal(refusal: Refusal): void {
    this.#send((out) => writeRefusal(out, refusal));
  }

  sendJoinRequest(joinRequest: JoinRequest): void {
    this.#sendBody(FRAME_JOIN_REQUEST, encodeJoinRequest(joinRequest));
  }

  sendJoinReply(reply: JoinReply): void {
    this.#sendBody(FRAME_JOIN_REPLY, encodeJoinReply(reply));
  }

  #sendBody(kind: number, body: Uint8Array): void {
    this.#send((out) => {
      out.u8(kind);
      out.bytes(body);
    });
  }

  sendGossip(nodes: readonly NodeInfo[]): void {
    this.#send((out) => {
      out.u8(FRAME_GOSSIP);
      writeNodes(out, nodes);
    });
  }

  sendBusy(message: Uint8Array, isBlocked: boolean): void {
    this.#send((out) => {
      out.u8(FRAME_BUSY);
      out.u8(isBlocked ? 1 : 0);
      out.bytes(message);
    });
  }

  sendPing(): void {
    if (this.hasBackpressure) return;
    this.#pingSentMs ??= this.#env.monotonicMs();
    const roundTripMs = this.#unsentRoundTripMs;
    this.#unsentRoundTripMs = undefined;
    this.#send((out) => {
      out.bytes(PING_BODY);
      if (roundTripMs !== undefined) out.u32(Math.round(1_000 * Math.min(roundTripMs, PEER_BUSY_SILENCE_MS)));
    });
  }

  /** Does nothing if these routes have been sent, or under backpressure, so the caller must repeat the call. */
  sendRoutes(routes: Routes): void {
    if (this.peer === undefined || routes === this.#sentRoutes || this.hasBackpressure) return;
    this.#sentRoutes = routes;
    this.#send((out) => writeRoutes(out, routes));
  }

  /**
   * Sends a small, infrequent control frame from a new buffer. After the handshake, the frame is dropped if the
   * connection applies backpressure.
   */
  #send(write: (out: ByteWriter) => void): void {
    if (this.hasBackpressure && this.peer !== undefined) return;
    const out = new ByteWriter();
    if (!this.#preambleSent) writePreamble(out);
    this.#preambleSent = true;
    const start = beginFrame(out);
    if (this.peer === undefined) this.challenge.writeSigned(out, write);
    else write(out);
    endFrame(out, start, this.#env);
    if (this.hasBackpressure) this.#heldFrame ??= out.view();
    else this.#write(out.view());
  }

  // --- connection events

  onOpen(): void {
    this.#connecting = false;
    const target = this.target as DialTarget;
    if (target.skipsChallenge === true || !this.#owner.keyring.opensWithChallenge) this.#owner.onOpen(this);
    else this.#send((out) => out.bytes(this.challenge.open(target)));
  }

  onDrain(): void {
    if (this.#successor !== undefined) return this.#successor.onDrain();
    this.hasBackpressure = false;
    const held = this.#heldFrame;
    this.#heldFrame = undefined;
    if (held !== undefined && !this.#write(held)) return;
    if (this.#backpressureTicks >= BACKPRESSURE_TICKS_MIN) this.#wasActive = true;
    this.#owner.onDrain(this);
  }

  onClose(reason: CloseReason): void {
    this.#successor?.onClose(reason);
    if (this.closed) return;
    this.closed = true;
    this.#owner.onEnd(this, reason);
  }

  onData(bytes: Uint8Array): void {
    if (this.#successor !== undefined) return this.#successor.onData(bytes);
    this.#wasActive = true;
    let rest = bytes;
    if (this.#preambleLength < PREAMBLE_BYTES) {
      const count = Math.min(PREAMBLE_BYTES - this.#preambleLength, bytes.length);
      this.#preamble.set(bytes.subarray(0, count), this.#preambleLength);
      this.#preambleLength += count;
      if (this.#preambleLength < PREAMBLE_BYTES || !this.#checkPreamble()) return;
      rest = bytes.subarray(count);
    }
    try {
      this.#reader.push(rest, this.#onBody);
    } catch (error) {
      // Catch nothing else: an invariant violation while a message is handled must end the process.
      if (!(error instanceof MalformedPeerBytes)) throw error;
      this.#closeAsBroken("SHERD_PEER_FRAME", `${error.message}.`);
    }
    if (this.#unacknowledgedBytes >= ACK_BYTES && !this.closed) this.#owner.onAckDue?.(this);
  }

  #checkPreamble(): boolean {
    const version = readPreamble(this.#preamble);
    if (version === PEER_PROTOCOL_VERSION) return true;
    if (version === undefined) {
      this.#closeAsBroken("SHERD_PEER_FRAME", "it does not speak sherd's peer protocol.");
    } else {
      this.#sendPreamble();
      this.#closeAsBroken("SHERD_PEER_VERSION", `it speaks version ${version}, this node ${PEER_PROTOCOL_VERSION}.`);
    }
    return false;
  }

  /** Sends the preamble to a dialer of another protocol version, so that it can report the mismatch. */
  #sendPreamble(): void {
    if (this.#preambleSent) return;
    const out = new ByteWriter();
    writePreamble(out);
    this.#preambleSent = true;
    this.#write(out.view());
  }

  #closeAsBroken(code: ErrorCode, detail: string): void {
    if (this.closed) return;
    this.close();
    this.#owner.onBroken(this, code, detail);
  }

  /** Handles one frame. Returns false if the stream was closed as a result. */
  #handleFrame(frame: Uint8Array): boolean {
    const body = this.peer === undefined || frame[0] === FRAME_SIGNED ? this.challenge.verify(frame) : frame;
    const kind = body[0] as number;
    if (kind === FRAME_MESSAGES && this.peer !== undefined) {
      this.#receivedMessages = true;
      this.#unacknowledgedBytes += body.length - 1;
      forEachMessage(body, this.#onMessage);
      return !this.closed;
    }
    const rest = body.subarray(1);
    if (kind === FRAME_REFUSE) this.#owner.onRefusal(this, readRefusal(rest));
    else if (kind === FRAME_PONG && this.#isOutgoing() && rest.length === 0) this.#onPong();
    else if (kind === FRAME_CHALLENGE && !this.#helloSeen) this.#onChallenge(body);
    else if (!this.#helloSeen) this.#handleFirstFrame(kind, rest);
    else if (this.peer !== undefined) this.#handleControlFrame(kind, rest);
    else throw unexpectedFrame(kind);
    return !this.closed;
  }

  #onChallenge(body: Uint8Array): void {
    if (!this.#isOutgoing()) return this.#send((out) => out.bytes(this.challenge.answer(body)));
    this.challenge.onReply(body);
    this.#owner.onOpen(this);
  }

  #handleFirstFrame(kind: number, rest: Uint8Array): void {
    this.#helloSeen = true;
    if (kind === FRAME_HELLO) {
      const hello = readHello(rest);
      this.receivedClusterId = hello.cluster;
      if (hello.levels !== undefined) this.peerLevel = hello.levels.newest;
      this.#owner.onHello(this, hello);
    } else if (kind === FRAME_JOIN_REQUEST && !this.#isOutgoing()) {
      this.#owner.onJoinRequest(this, readJoinRequest(rest));
    } else if (kind === FRAME_RELAY_REQUEST && !this.#isOutgoing()) {
      this.#owner.onRelayRequest?.(this, readRelayRequest(rest));
    } else if (kind === FRAME_JOIN_REPLY && this.#isOutgoing()) {
      this.#owner.onJoinReply(this, readJoinReply(rest));
    } else throw unexpectedFrame(kind);
  }

  #handleControlFrame(kind: number, rest: Uint8Array): void {
    if (kind === FRAME_GOSSIP) {
      this.#owner.onGossip(this, readGossip(rest));
    } else if (kind === FRAME_FRAGMENT) {
      const message = this.#fragments.add(rest);
      this.#unacknowledgedBytes += rest.length - FRAGMENT_HEADER_BYTES;
      if (message === undefined) this.#owner.onFragment?.(this, rest.length);
      else this.#owner.onMessage(this, message);
    } else if (kind === FRAME_ACK && rest.length === 4) {
      this.#owner.onAck?.(this, u32At(rest, 0));
    } else if (kind === FRAME_BUSY && rest.length > 1) {
      this.blockedNotices = rest[0] === 0 ? 0 : this.blockedNotices + 1;
      this.#owner.onMessage(this, rest.subarray(1));
    } else if (kind === FRAME_ROUTES) {
      this.peerRoutes = readRoutes(rest);
      this.#owner.onRoutes?.(this, this.peerRoutes);
    } else if (kind === FRAME_PING && (rest.length === 0 || rest.length === 4)) {
      this.#send((out) => out.bytes(PONG_BODY));
      if (rest.length > 0) this.#owner.onRoundTrip?.(this, u32At(rest, 0) / 1_000);
    } else throw unexpectedFrame(kind);
  }

  #onPong(): void {
    const sentMs = this.#pingSentMs;
    this.#pingSentMs = undefined;
    if (sentMs === undefined) return;
    this.#unsentRoundTripMs = this.#env.monotonicMs() - sentMs;
    this.#owner.onRoundTrip?.(this, this.#unsentRoundTripMs);
  }
}

const unexpectedFrame = (kind: number): Error => new MalformedPeerBytes(`an unexpected frame of kind ${kind}`);
