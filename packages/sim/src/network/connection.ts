import { assert, crc32 } from "sherd/core/base";
import type { CloseReason, Connection, ConnectionHandler } from "sherd/core/env";
import type { Random, World } from "../world/index.ts";
import type { Endpoint } from "./endpoint.ts";
import type { Link } from "./link.ts";

/** The send buffer: how many bytes a connection accepts before the peer has read them. */
const BUFFER_BYTES: number = 256 * 1024;
const WHOLE_PROBABILITY = 0.8;
/** The timeout doubles with each further loss of the same packet. */
const RETRANSMISSION_MS = 200;
/** The record counts a stalled connection for this long after only its sender has closed it. */
const HALF_OPEN_MS_MAX = 15_000;

/** An item in flight to the peer: bytes, or the end of the stream. */
type Parcel = { readonly bytes: Uint8Array } | { readonly end: CloseReason };

/**
 * One end of a TCP-like stream between two processes. Bytes arrive in order, in arbitrary chunks. They all arrive
 * unless the connection breaks, which may truncate the stream at any byte.
 */
export class SimConnection implements Connection {
  readonly remote: string;
  readonly endpoint: Endpoint;
  handler: ConnectionHandler | undefined;
  other: SimConnection | undefined;
  hasDialed = false;
  /** Whether this end is closed, so that the handler gets no more events. */
  closed = false;
  readonly #world: World;
  readonly #random: Random;
  /** The link to the peer. */
  readonly link: Link;
  /** The items in flight. The first one arrives next. */
  readonly #parcels: Parcel[] = [];
  readonly #bufferBytes: number;
  #inFlightBytes = 0;
  /** The stream waits for a retransmission until this time. */
  #heldUntilMs = 0;
  #full = false;
  /** The events that wait while the process does not read. */
  readonly #unread: (() => void)[] = [];
  #paused = false;
  /** Whether the connection is broken, so that no data is sent or received. */
  #broken = false;
  /** Whether the end of the stream has been sent or suppressed. */
  #finished = false;

  constructor(
    world: World,
    random: Random,
    endpoint: Endpoint,
    link: Link,
    remote: string,
    bufferBytes: number = BUFFER_BYTES,
  ) {
    this.#bufferBytes = bufferBytes;
    this.#world = world;
    this.#random = random;
    this.endpoint = endpoint;
    this.link = link;
    this.remote = remote;
    endpoint.connections.add(this);
  }

  // --- For the process

  write(bytes: Uint8Array): boolean {
    assert(this.other !== undefined, "a connection is written to when it is open");
    assert(!this.#full && !this.closed, "nothing is written before the drain, nor after the end");
    if (this.#broken) return true;
    this.#inFlightBytes += bytes.length;
    this.#full = this.#inFlightBytes > this.#bufferBytes;
    // The connection owns the bytes until the drain, so they are not copied. A checksum exposes a caller that changes
    // them.
    this.#send({ bytes: this.#full ? bytes : bytes.slice() });
    return !this.#full;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#world.after(0, () => this.#readWaiting());
  }

  close(): void {
    if (this.closed) return;
    this.#leave();
    if (this.other === undefined) return;
    this.#finish();
  }

  // --- For the network

  /** Closes this end abruptly. A prefix of the data in flight arrives, followed by the end of the stream. */
  cut(): void {
    this.#leave();
    this.#truncate();
    if (this.other !== undefined) this.#finish();
  }

  /** Like `cut`, but the process is alive. It is notified when it next runs, and its writes until then are lost. */
  break(): void {
    if (this.closed || this.#broken) return;
    this.#broken = true;
    this.#truncate();
    if (this.other !== undefined) this.#finish();
    this.end("ended");
  }

  /** Nothing is sent or received any more, and the process is not notified. */
  dropPackets(): void {
    this.#broken = true;
    this.#finished = true;
    this.#stall();
  }

  /** The host vanishes silently. Data in flight may arrive, but the end of the stream never does. */
  fallSilent(): void {
    this.#leave();
    this.#truncate();
    this.#finished = true;
  }

  /** The host has restarted and resets the connection, which it no longer knows. */
  reset(): void {
    this.link.carry(0, () => this.other?.end("ended"));
  }

  end(reason: CloseReason): void {
    if (this.closed) return;
    this.endpoint.run(() => {
      if (this.closed) return;
      this.#leave();
      this.handler?.onClose(reason);
    });
  }

  #leave(): void {
    this.closed = true;
    this.endpoint.connections.delete(this);
    if (!this.link.stalledConnections.delete(this)) return;
    // The end of the stream is held up too, so the other end goes on waiting.
    const untilMs = this.#world.nowMs + HALF_OPEN_MS_MAX;
    this.link.halfOpenConnections.push(() => this.other?.closed === false && this.#world.nowMs <= untilMs);
  }

  #stall(): void {
    if (!this.closed) this.link.stalledConnections.add(this);
  }

  #finish(): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#send({ end: "ended" });
  }

  /** Drops the data in flight after a random byte. */
  #truncate(): void {
    const kept = this.#random.below(this.#parcels.length + 1);
    const last = this.#parcels[kept];
    this.#parcels.length = kept;
    if (last === undefined || "end" in last) return;
    this.#parcels.push({ bytes: last.bytes.slice(0, this.#random.below(last.bytes.length + 1)) });
  }

  /** Schedules one arrival per item. Each arrival delivers the oldest item, which keeps the stream in order. */
  #send(parcel: Parcel): void {
    this.#parcels.push(parcel);
    const bytes = "bytes" in parcel ? parcel.bytes.length : 0;
    const { nowMs } = this.#world;
    const { packetLoss, packetBytesMax } = this.link;
    let waitMs = bytes > packetBytesMax ? Number.POSITIVE_INFINITY : 0;
    if (packetLoss > 0 && nowMs >= this.#heldUntilMs)
      while (this.#random.chance(packetLoss)) waitMs = 2 * waitMs + RETRANSMISSION_MS;
    this.#heldUntilMs = Math.max(this.#heldUntilMs, nowMs + waitMs);
    if (this.#heldUntilMs === nowMs) this.#carry(bytes);
    else if (Number.isFinite(this.#heldUntilMs)) this.#world.after(this.#heldUntilMs - nowMs, () => this.#carry(bytes));
    else this.#stall();
  }

  #carry(bytes: number): void {
    this.link.carry(bytes, () => {
      const first = this.#parcels.shift();
      if (first !== undefined) this.#arrive(first);
    });
  }

  #arrive(parcel: Parcel): void {
    const other = this.other as SimConnection;
    if ("end" in parcel) return other.#deliver(() => other.end(parcel.end));
    const { bytes } = parcel;
    this.#world.trace.mix(crc32(bytes));
    const at = this.#random.chance(WHOLE_PROBABILITY) ? bytes.length : this.#random.below(bytes.length + 1);
    for (const piece of [bytes.slice(0, at), bytes.slice(at)])
      if (piece.length > 0) other.#deliver(() => other.#receive(piece));
  }

  #deliver(event: () => void): void {
    this.#unread.push(event);
    this.#readWaiting();
  }

  #readWaiting(): void {
    while (!this.#paused && this.#unread.length > 0) this.#unread.shift()?.();
  }

  #receive(piece: Uint8Array): void {
    if (this.closed || this.#broken) return;
    this.endpoint.run(() => {
      if (this.closed) return;
      (this.other as SimConnection).#taken(piece.length);
      this.handler?.onData(piece);
      // The chunk is valid only during the call. Overwriting it exposes code that keeps a view of it.
      piece.fill(0xdd);
    });
  }

  /** Records that the peer has read this many bytes. */
  #taken(bytes: number): void {
    this.#inFlightBytes -= bytes;
    if (!this.#full || this.#inFlightBytes > 0) return;
    this.link.carry(0, () => {
      if (!this.#full || this.closed) return;
      this.#full = false;
      this.endpoint.run(() => {
        if (!this.closed) this.handler?.onDrain();
      });
    });
  }
}
