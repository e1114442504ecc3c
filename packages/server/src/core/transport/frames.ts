import {
  assert,
  ByteWriter,
  cachedChecksum,
  EMPTY_BYTES,
  PEER_FRAME_BYTES_TARGET,
  PEER_QUEUE_BYTES_MAX,
  REFERENCED_BYTES_MIN,
  UNSHARED_MESSAGE_BYTES_MIN,
  u32At,
} from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { FRAME_MESSAGES, MalformedPeerBytes } from "./codec.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

/** u32 length of the body, u32 CRC-32 of the body. */
const FRAME_HEADER_BYTES = 8;
const FIRST_MESSAGE_OFFSET = FRAME_HEADER_BYTES + 1;
const MESSAGE_HEADER_BYTES = 4;
/**
 * Larger buffers, grown for a single huge message, are not reused: the receiver of such a message may keep a reference
 * to it.
 */
const REUSED_BUFFER_BYTES_MAX = UNSHARED_MESSAGE_BYTES_MIN;
const INITIAL_BUFFER_BYTES = 16 * 1024;
/** Immutable messages of at least this size are passed to the connection without copying. */
const UNCOPIED_BYTES_MIN = 256 * 1024;

type Checksummer = Pick<Env, "checksum">;

export interface FrameSink {
  /**
   * If this returns false, the connection still uses the bytes until `FrameQueue.drained`, and nothing may be written
   * until then.
   */
  writeFrame(frame: Uint8Array): boolean;
}

/** Starts a frame in `out`. Pass the result to `endFrame` to complete the frame. */
export function beginFrame(out: ByteWriter): number {
  return out.skip(FRAME_HEADER_BYTES);
}

export function endFrame(out: ByteWriter, start: number, env: Checksummer): void {
  const body = out.raw.subarray(start + FRAME_HEADER_BYTES, out.length);
  assert(body.length <= PEER_FRAME_BYTES_MAX, "a frame is within its limit");
  out.patchU32(start, body.length);
  out.patchU32(start + 4, env.checksum(body));
}

/**
 * The send queue for one peer. A message is copied at most once, into the frame that the next flush sends. If the
 * connection accepts the whole frame at once, the buffer is reused, so a link that keeps up allocates nothing.
 */
export class FrameQueue {
  readonly #env: Checksummer;
  /** The frame being built: header, kind, then messages. */
  #current: ByteWriter = emptyFrame();
  /** The checksum of the open frame's body up to the offset `#checksummedTo`. */
  #checksum = 0;
  #checksummedTo = FRAME_HEADER_BYTES;
  /** Complete frames that the connection could not accept yet. A large frame is stored as its separate parts. */
  #queued: Uint8Array[] = [];
  #queuedBytes = 0;
  /** The buffer that the connection uses until it has drained. */
  #inFlight: ByteWriter | undefined;
  #spare: ByteWriter | undefined;

  constructor(env: Checksummer) {
    this.#env = env;
  }

  get bytes(): number {
    return this.#queuedBytes + this.#current.length - FIRST_MESSAGE_OFFSET;
  }

  /**
   * Queues a message. Returns false, and drops the message, if the queue is full. With `lasts`, the caller promises
   * never to modify the message, so it need not be copied. A message given as parts must never be modified.
   */
  push(
    message: Uint8Array | readonly Uint8Array[],
    queuedBytesMax: number = PEER_QUEUE_BYTES_MAX,
    isImmutable = false,
  ): boolean {
    const length = lengthOf(message);
    const size = MESSAGE_HEADER_BYTES + length;
    assert(size < PEER_FRAME_BYTES_MAX, "a message fits into a frame");
    const waiting = this.bytes;
    if (waiting > 0 && waiting + size > queuedBytesMax) return false;
    if (this.#current.length > FIRST_MESSAGE_OFFSET && this.#current.length + size > PEER_FRAME_BYTES_TARGET)
      this.#completeCurrentFrame();
    if (message instanceof Uint8Array) {
      if (isImmutable && length >= UNCOPIED_BYTES_MIN) this.#pushUncopied([message], length);
      else this.#current.block(message);
    } else if (length >= UNCOPIED_BYTES_MIN) this.#pushUncopied(message, length);
    else this.#pushParts(message, length);
    return true;
  }

  /** Copies the parts, which costs less than a write for each. The checksums of large ones may be known already. */
  #pushParts(parts: readonly Uint8Array[], length: number): void {
    this.#current.u32(length);
    for (const part of parts) {
      if (part.length >= REFERENCED_BYTES_MIN) {
        this.#checksum = cachedChecksum(this.#env, part, this.#checksumSoFar());
        this.#checksummedTo = this.#current.length + part.length;
      }
      this.#current.bytes(part);
    }
  }

  #checksumSoFar(): number {
    const rest = this.#current.view(this.#checksummedTo);
    return rest.length === 0 ? this.#checksum : this.#env.checksum(rest, this.#checksum);
  }

  /** Fills in the header of the open frame, which the caller must then reset or replace. */
  #writeHeader(): void {
    this.#current.patchU32(0, this.#current.length - FRAME_HEADER_BYTES);
    this.#current.patchU32(4, this.#checksumSoFar());
    this.#forgetChecksum();
  }

  #forgetChecksum(): void {
    this.#checksum = 0;
    this.#checksummedTo = FRAME_HEADER_BYTES;
  }

  /** Queues the message without copying, in a frame of its own: first the headers, then the parts. */
  #pushUncopied(parts: readonly Uint8Array[], length: number): void {
    if (this.#current.length > FIRST_MESSAGE_OFFSET) this.#completeCurrentFrame();
    const start = emptyFrame(FIRST_MESSAGE_OFFSET + MESSAGE_HEADER_BYTES);
    start.u32(length);
    start.patchU32(0, start.length - FRAME_HEADER_BYTES + length);
    let checksum = this.#env.checksum(start.raw.subarray(FRAME_HEADER_BYTES, start.length));
    for (const part of parts) checksum = cachedChecksum(this.#env, part, checksum);
    start.patchU32(4, checksum);
    this.#enqueue(start.view());
    for (const part of parts) this.#enqueue(part);
  }

  /** Writes until the queue is empty or the stream applies backpressure. */
  writeTo(stream: FrameSink): void {
    while (this.#queued.length > 0) {
      const frame = this.#queued.shift() as Uint8Array;
      this.#queuedBytes -= frame.length;
      if (!stream.writeFrame(frame)) return;
    }
    if (this.#current.length === FIRST_MESSAGE_OFFSET) return;
    this.#writeHeader();
    const taken = stream.writeFrame(this.#current.view());
    if (taken && this.#current.raw.length <= REUSED_BUFFER_BYTES_MAX) {
      resetFrame(this.#current);
    } else {
      if (!taken) this.#inFlight = this.#current;
      this.#current = this.#spare ?? emptyFrame();
      this.#spare = undefined;
    }
  }

  /** Call when the connection has drained and no longer uses the last frame's buffer. */
  drained(): void {
    const inFlight = this.#inFlight;
    this.#inFlight = undefined;
    if (inFlight === undefined || inFlight.raw.length > REUSED_BUFFER_BYTES_MAX) return;
    resetFrame(inFlight);
    this.#spare = inFlight;
  }

  /** Drops everything queued. Call when the connection is closed. */
  clear(): void {
    this.#queued = [];
    this.#queuedBytes = 0;
    this.#inFlight = undefined;
    this.#forgetChecksum();
    if (this.#current.raw.length <= REUSED_BUFFER_BYTES_MAX) resetFrame(this.#current);
    else this.#current = emptyFrame();
  }

  #completeCurrentFrame(): void {
    this.#writeHeader();
    this.#enqueue(this.#current.view());
    this.#current = this.#spare ?? emptyFrame();
    this.#spare = undefined;
  }

  #enqueue(bytes: Uint8Array): void {
    this.#queued.push(bytes);
    this.#queuedBytes += bytes.length;
  }
}

export function lengthOf(message: Uint8Array | readonly Uint8Array[]): number {
  return message instanceof Uint8Array ? message.length : message.reduce((sum, part) => sum + part.length, 0);
}

function emptyFrame(capacity = INITIAL_BUFFER_BYTES): ByteWriter {
  const frame = new ByteWriter(capacity);
  resetFrame(frame);
  return frame;
}

function resetFrame(frame: ByteWriter): void {
  frame.reset();
  frame.skip(FRAME_HEADER_BYTES);
  frame.u8(FRAME_MESSAGES);
}

/**
 * Splits a byte stream into frame bodies. A frame within one chunk is passed on as a view of that chunk; a frame that
 * spans chunks is assembled in a reused buffer. A body is valid only during the callback.
 */
export class FrameReader {
  readonly #env: Checksummer;
  /** The owner raises this limit once the handshake has identified the peer. */
  bodyBytesMax: number;
  #partial: Uint8Array = EMPTY_BYTES;
  #partialLength = 0;

  constructor(env: Checksummer, bodyBytesMax: number) {
    this.#env = env;
    this.bodyBytesMax = bodyBytesMax;
  }

  /**
   * Calls `onBody` for each complete frame. `onBody` returns false to stop reading because the connection was closed.
   * Throws `MalformedPeerBytes`, after which the stream is unusable.
   */
  push(chunk: Uint8Array, onBody: (body: Uint8Array) => boolean): void {
    let at = 0;
    while (true) {
      if (this.#partialLength > 0) {
        at = this.#continuePartial(chunk, at);
        const frameLength = this.#frameLength(this.#partial, 0, this.#partialLength);
        if (frameLength === undefined || this.#partialLength < frameLength) return;
        this.#partialLength = 0;
        if (!onBody(this.#body(this.#partial, 0, frameLength))) return;
        if (this.#partial.length > REUSED_BUFFER_BYTES_MAX) this.#partial = EMPTY_BYTES;
      } else {
        if (at === chunk.length) return;
        const frameLength = this.#frameLength(chunk, at, chunk.length);
        if (frameLength === undefined || at + frameLength > chunk.length) {
          this.#startPartial(chunk, at);
          return;
        }
        if (!onBody(this.#body(chunk, at, at + frameLength))) return;
        at += frameLength;
      }
    }
  }

  /**
   * Returns the length, including the header, of the frame that starts at `at`, or undefined if the header is
   * incomplete.
   */
  #frameLength(bytes: Uint8Array, at: number, end: number): number | undefined {
    if (end - at < FRAME_HEADER_BYTES) return undefined;
    const length = u32At(bytes, at);
    if (length === 0 || length > this.bodyBytesMax) {
      throw new MalformedPeerBytes(`a frame of ${length} bytes; the valid range is 1 to ${this.bodyBytesMax}`);
    }
    return FRAME_HEADER_BYTES + length;
  }

  #body(bytes: Uint8Array, at: number, end: number): Uint8Array {
    const body = bytes.subarray(at + FRAME_HEADER_BYTES, end);
    if (this.#env.checksum(body) !== u32At(bytes, at + 4))
      throw new MalformedPeerBytes("a frame with a wrong checksum");
    return body;
  }

  #startPartial(chunk: Uint8Array, at: number): void {
    const rest = chunk.length - at;
    const frameLength = this.#frameLength(chunk, at, chunk.length);
    this.#reserve(frameLength ?? FRAME_HEADER_BYTES);
    this.#partial.set(chunk.subarray(at), 0);
    this.#partialLength = rest;
  }

  /**
   * Copies from the chunk the bytes that the partial frame lacks, header first. Returns the new offset in the chunk.
   */
  #continuePartial(chunk: Uint8Array, from: number): number {
    let at = from;
    if (this.#partialLength < FRAME_HEADER_BYTES) at = this.#copyToPartial(chunk, at, FRAME_HEADER_BYTES);
    const frameLength = this.#frameLength(this.#partial, 0, this.#partialLength);
    return frameLength === undefined ? at : this.#copyToPartial(chunk, at, frameLength);
  }

  #copyToPartial(chunk: Uint8Array, at: number, upTo: number): number {
    const count = Math.min(upTo - this.#partialLength, chunk.length - at);
    this.#reserve(upTo);
    this.#partial.set(chunk.subarray(at, at + count), this.#partialLength);
    this.#partialLength += count;
    return at + count;
  }

  #reserve(capacity: number): void {
    if (this.#partial.length >= capacity) return;
    const grown = new Uint8Array(Math.max(capacity, Math.min(2 * this.#partial.length, REUSED_BUFFER_BYTES_MAX)));
    grown.set(this.#partial.subarray(0, this.#partialLength));
    this.#partial = grown;
  }
}

/**
 * Calls `onMessage` with a view of each message in a frame body, which includes the kind byte. If the lengths are
 * inconsistent, throws `MalformedPeerBytes` before the first call, so no part of a malformed frame is delivered.
 */
export function forEachMessage(body: Uint8Array, onMessage: (message: Uint8Array) => boolean): void {
  let at = 1;
  while (at < body.length) {
    if (at + MESSAGE_HEADER_BYTES > body.length) throw new MalformedPeerBytes("a message without its length");
    at += MESSAGE_HEADER_BYTES + u32At(body, at);
  }
  if (at !== body.length) throw new MalformedPeerBytes("a message that is longer than its frame");
  at = 1;
  while (at < body.length) {
    const start = at + MESSAGE_HEADER_BYTES;
    at = start + u32At(body, at);
    if (!onMessage(body.subarray(start, at))) return;
  }
}
