import { assert, counterStart, PEER_FRAME_BYTES_TARGET, PEER_QUEUE_BYTES_MAX } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { URGENT_LANE } from "../replication/messages/index.ts";
import { encodeAck, encodeFragment, FRAGMENT_BYTES_MIN, type OutgoingMessage } from "./fragments.ts";
import { FrameQueue, type FrameSink, lengthOf } from "./frame-queue.ts";
import { MESSAGE_HEADER_BYTES } from "./frames.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";
import { ACK_BYTES, SendWindow } from "./send-window.ts";

/** Between two acknowledgements, the messages of empty lanes may exceed the window by this much. */
const OVERTAKING_BYTES_MAX = ACK_BYTES / 4;
/** A lane's turn grows with the window, so that a fast link seldom needs fragments. */
const TURNS_PER_WINDOW = 8;

interface WaitingMessage extends OutgoingMessage {
  next: WaitingMessage | undefined;
}

interface Lane {
  first: WaitingMessage;
  last: WaitingMessage;
  bytes: number;
}

interface MessageSink extends FrameSink {
  readonly hasBackpressure: boolean;
}

/**
 * The send queue of a link. While the window has room, a message goes straight into a frame. Otherwise it waits in its
 * lane, and the lanes take turns (round robin), with large messages cut into fragments. Urgent messages never wait in
 * a lane.
 */
export class SendQueue {
  window: SendWindow;
  readonly #env: Pick<Env, "checksum" | "monotonicMs">;
  readonly #frames: FrameQueue;
  /** The lanes that have messages, in the order of their next turns. */
  readonly #lanes: Map<number, Lane> = new Map();
  /** A message counts in full until its last fragment has left. */
  #waitingBytes = 0;
  #overtakingBytes = 0;
  #lastId: number = counterStart("queued message", 10);

  constructor(env: Pick<Env, "checksum" | "monotonicMs">) {
    this.#env = env;
    this.#frames = new FrameQueue(env);
    this.window = new SendWindow(env);
  }

  get bytes(): number {
    return this.#waitingBytes + this.#frames.bytes;
  }

  /** Returns the bytes that a new message of this lane cannot overtake. */
  bytesAhead(laneId: number): number {
    return this.#frames.bytes + (this.#lanes.get(laneId)?.bytes ?? 0);
  }

  /** See `PeerLinks.sendMark`. */
  get mark(): number {
    return this.#lastId;
  }

  hasSent(mark: number): boolean {
    for (const { first } of this.#lanes.values()) if (first.id <= mark) return false;
    return true;
  }

  /** Returns false, and drops the message, if the queue is full. `PeerLinks.send` explains the last two parameters. */
  push(
    laneId: number,
    message: Uint8Array | readonly Uint8Array[],
    queuedBytesMax: number = PEER_QUEUE_BYTES_MAX,
    isImmutable = false,
  ): boolean {
    const length = lengthOf(message);
    const size = MESSAGE_HEADER_BYTES + length;
    assert(size < PEER_FRAME_BYTES_MAX, "a message fits into a frame");
    const lane = this.#lanes.get(laneId);
    const aheadBytes = this.bytesAhead(laneId);
    if (aheadBytes > 0 && aheadBytes + size > queuedBytesMax) return false;
    if (laneId !== URGENT_LANE && this.bytes + size > Math.max(queuedBytesMax, PEER_QUEUE_BYTES_MAX)) return false;
    if (laneId === URGENT_LANE || (lane === undefined && this.#takeRoom(size))) {
      this.#addToFrame(message, length, isImmutable);
      return true;
    }
    const parts = message instanceof Uint8Array ? [isImmutable ? message : new Uint8Array(message)] : message;
    this.#lastId += 1;
    const waiting: WaitingMessage = { id: this.#lastId, parts, length, sentBytes: 0, next: undefined };
    this.#waitingBytes += size;
    if (lane === undefined) this.#lanes.set(laneId, { first: waiting, last: waiting, bytes: size });
    else {
      lane.last.next = waiting;
      lane.last = waiting;
      lane.bytes += size;
    }
    return true;
  }

  /** Returns true if a message whose lane is empty need not wait. */
  #takeRoom(size: number): boolean {
    if (this.#lanes.size === 0 && size <= this.#freeBytes()) return true;
    if (this.#overtakingBytes + size > OVERTAKING_BYTES_MAX) return false;
    this.#overtakingBytes += size;
    return true;
  }

  #freeBytes(): number {
    return Math.min(PEER_FRAME_BYTES_TARGET - this.#frames.bytes, this.window.freeBytes());
  }

  #addToFrame(message: Uint8Array | readonly Uint8Array[], length: number, isImmutable: boolean): void {
    this.#frames.push(message, Number.POSITIVE_INFINITY, isImmutable);
    this.window.onSent(MESSAGE_HEADER_BYTES + length);
  }

  /** Writes until the queue is empty, the window is full, or the stream applies backpressure. */
  writeTo(stream: MessageSink): void {
    while (!stream.hasBackpressure) {
      if (this.#lanes.size > 0) this.#fillFrames();
      if (this.#frames.bytes === 0) return;
      this.#frames.writeTo(stream);
    }
  }

  #fillFrames(): void {
    const turnBytes = Math.max(FRAGMENT_BYTES_MIN, Math.floor(this.window.bytes / TURNS_PER_WINDOW));
    // The iterator also visits a lane that has been moved to the end.
    for (const [id, lane] of this.#lanes) {
      if (this.#freeBytes() <= 0) return;
      this.#lanes.delete(id);
      this.#takeTurn(lane, turnBytes);
      if (lane.bytes > 0) this.#lanes.set(id, lane);
    }
  }

  #takeTurn(lane: Lane, turnBytes: number): void {
    for (let left = turnBytes; left > 0 && lane.bytes > 0; ) {
      const message = lane.first;
      const bytes = Math.min(message.length - message.sentBytes, turnBytes);
      if (bytes === message.length) this.#addToFrame(message.parts, bytes, true);
      else {
        this.#frames.pushFrame(encodeFragment(this.#env, message, bytes));
        this.window.onSent(bytes);
      }
      message.sentBytes += bytes;
      if (message.sentBytes < message.length) return;
      left -= MESSAGE_HEADER_BYTES + bytes;
      lane.bytes -= MESSAGE_HEADER_BYTES + message.length;
      this.#waitingBytes -= MESSAGE_HEADER_BYTES + message.length;
      lane.first = message.next ?? message;
    }
  }

  /** Queues an acknowledgement of the peer's bytes. */
  acknowledge(bytes: number): void {
    this.#frames.pushUnorderedFrame(encodeAck(this.#env, bytes));
  }

  onAck(bytes: number): void {
    this.#overtakingBytes = 0;
    this.window.onAck(bytes);
  }

  /** Call when the connection has drained. */
  drained(): void {
    this.#frames.drained();
  }

  /** Drops everything queued. Call when the connection is closed. */
  clear(): void {
    this.#frames.clear();
    this.#lanes.clear();
    this.#waitingBytes = 0;
    this.#overtakingBytes = 0;
    this.window = new SendWindow(this.#env);
  }
}
