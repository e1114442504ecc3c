import { ByteWriter, RELAYED_CONNECTIONS_MAX } from "../base/index.ts";
import type { Connection, ConnectionHandler, Network } from "../env/index.ts";
import { FRAME_CHALLENGE, FRAME_HELLO, PREAMBLE_BYTES } from "./codec.ts";
import { FRAME_HEADER_BYTES } from "./frames.ts";
import { PEER_BUSY_SILENCE_MS, PEER_SILENCE_MS } from "./limits.ts";
import { RELAY_READY, type RelayRequest } from "./relay-codec.ts";
import type { PeerAddress, PeerStream } from "./stream.ts";

/** A relay stops reading from one side while it holds this many bytes that the other side has not accepted. */
export const RELAY_BUFFER_BYTES_MAX: number = 256 * 1024;
/** The two ends close a silent connection sooner. This timeout is for the case that both have vanished. */
const RELAY_SILENCE_MS = PEER_BUSY_SILENCE_MS + PEER_SILENCE_MS;
const FIRST_FRAME_KIND_AT = PREAMBLE_BYTES + FRAME_HEADER_BYTES;

/** Copies bytes between members that cannot dial each other. Their handshake and their checksums are end to end. */
export class Relay {
  readonly #network: Network;
  /** There is at most one tunnel for each dialer and target. */
  readonly #tunnels = new Map<string, Tunnel>();

  constructor(network: Network) {
    this.#network = network;
  }

  /**
   * Takes over the stream's connection, or returns false if there are too many. The caller must have checked that both
   * nodes are members, and that `address` is the target's.
   */
  open(stream: PeerStream, { from, to }: RelayRequest, address: PeerAddress): boolean {
    const key = from + to;
    const before = this.#tunnels.get(key);
    if (before === undefined && this.#tunnels.size >= RELAYED_CONNECTIONS_MAX) return false;
    before?.close();
    this.#tunnels.set(key, new Tunnel(this.#network, stream, address));
    return true;
  }

  tick(elapsedMs: number): void {
    for (const [key, tunnel] of this.#tunnels) {
      tunnel.silentMs += elapsedMs;
      if (tunnel.silentMs > RELAY_SILENCE_MS) tunnel.close();
      if (tunnel.isClosed) this.#tunnels.delete(key);
    }
  }

  close(): void {
    for (const tunnel of this.#tunnels.values()) tunnel.close();
    this.#tunnels.clear();
  }
}

/** The connections to a dialer and to its target. When one of them ends, the other is closed. */
class Tunnel {
  silentMs = 0;
  isClosed = false;
  readonly #dialer: Connection;
  readonly #target: Connection;
  #isReady = false;
  #bytesFromDialer = 0;

  constructor(network: Network, stream: PeerStream, { host, port }: PeerAddress) {
    const copy = (pipe: Pipe, bytes: Uint8Array): void => {
      this.silentMs = 0;
      pipe.write(bytes);
    };
    this.#dialer = stream.handOver({
      onData: (bytes) => (this.#accepts(bytes) ? copy(toTarget, bytes) : this.close()),
      onDrain: () => toDialer.onDrain(),
      onClose: () => this.close(),
    });
    const handler: ConnectionHandler = {
      onOpen: () => {
        this.#isReady = true;
        toDialer.write(Uint8Array.of(RELAY_READY));
      },
      onData: (bytes) => copy(toDialer, bytes),
      onDrain: () => toTarget.onDrain(),
      onClose: () => this.close(),
    };
    this.#target = network.dial(host, port, handler);
    const toTarget = new Pipe(this.#dialer, this.#target);
    const toDialer = new Pipe(this.#target, this.#dialer);
  }

  /** The dialer must wait for the target, and begin a handshake. Another relay request would add a second hop. */
  #accepts(bytes: Uint8Array): boolean {
    const kindAt = FIRST_FRAME_KIND_AT - this.#bytesFromDialer;
    this.#bytesFromDialer += bytes.length;
    const kind = bytes[kindAt];
    return this.#isReady && (kind === undefined || kind === FRAME_HELLO || kind === FRAME_CHALLENGE);
  }

  close(): void {
    this.isClosed = true;
    this.#dialer.close();
    this.#target.close();
  }
}

/** One direction of a tunnel. It passes the destination's backpressure on to the source. */
class Pipe {
  readonly #source: Connection;
  readonly #destination: Connection;
  /** The bytes that have arrived since the destination applied backpressure, or undefined if it applies none. */
  #waiting: ByteWriter | undefined;

  constructor(source: Connection, destination: Connection) {
    this.#source = source;
    this.#destination = destination;
  }

  /** Copies the bytes, because they are valid only during the call. */
  write(bytes: Uint8Array): void {
    if (this.#waiting === undefined) return this.#send(bytes.slice());
    this.#waiting.bytes(bytes);
    if (this.#waiting.length >= RELAY_BUFFER_BYTES_MAX) this.#source.pause();
  }

  onDrain(): void {
    const bytes = (this.#waiting as ByteWriter).view();
    this.#waiting = undefined;
    if (bytes.length > 0) this.#send(bytes);
    if (bytes.length >= RELAY_BUFFER_BYTES_MAX) this.#source.resume();
  }

  #send(bytes: Uint8Array): void {
    if (!this.#destination.write(bytes)) this.#waiting = new ByteWriter();
  }
}
