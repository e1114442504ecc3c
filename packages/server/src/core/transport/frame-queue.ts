import {
  assert,
  ByteWriter,
  cachedChecksum,
  PEER_FRAME_BYTES_TARGET,
  PEER_QUEUE_BYTES_MAX,
  REFERENCED_BYTES_MIN,
} from "../base/index.ts";
import { FRAME_MESSAGES } from "./codec.ts";
import {
  type Checksummer,
  FIRST_MESSAGE_OFFSET,
  FRAME_HEADER_BYTES,
  MESSAGE_HEADER_BYTES,
  REUSED_BUFFER_BYTES_MAX,
} from "./frames.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

const INITIAL_BUFFER_BYTES = 16 * 1024;
/** Immutable messages of at least this size are passed to the connection without copying. */
const UNCOPIED_BYTES_MIN = 256 * 1024;

export interface FrameSink {
  /**
   * If this returns false, the connection still uses the bytes until `FrameQueue.drained`, and nothing may be written
   * until then.
   */
  writeFrame(frame: Uint8Array): boolean;
}

/**
 * The frames for one peer. `push` appends messages to the current frame, and `writeTo` writes the frames to the
 * connection. A message is copied at most once. If the connection accepts the whole frame at once, the buffer is
 * reused, so a link that keeps up allocates no buffers.
 */
export class FrameQueue {
  readonly #env: Checksummer;
  /** The frame being built: header, kind, then messages. */
  #current: ByteWriter = emptyFrame();
  /** The checksum of the current frame's body up to the offset `#checksummedTo`. */
  #checksum = 0;
  #checksummedTo = FRAME_HEADER_BYTES;
  /** Complete frames that have not been written yet. A frame that was not copied is stored as its separate parts. */
  #queued: Uint8Array[] = [];
  #queuedBytes = 0;
  /** The buffer that the connection uses until it has drained. */
  #inFlight: ByteWriter | undefined;
  /** An empty buffer for the next frame. */
  #spare: ByteWriter | undefined;

  constructor(env: Checksummer) {
    this.#env = env;
  }

  get bytes(): number {
    return this.#queuedBytes + this.#current.length - FIRST_MESSAGE_OFFSET;
  }

  /**
   * Queues a message. Returns false, and drops the message, if the queue is full. With `isImmutable`, the caller
   * promises never to modify the message, so a large one is not copied. A message that is given in parts must always be
   * immutable.
   */
  push(
    message: Uint8Array | readonly Uint8Array[],
    queuedBytesMax: number = PEER_QUEUE_BYTES_MAX,
    isImmutable = false,
  ): boolean {
    const length = lengthOf(message);
    const size = MESSAGE_HEADER_BYTES + length;
    assert(size < PEER_FRAME_BYTES_MAX, "a message fits into a frame");
    const queuedBytes = this.bytes;
    if (queuedBytes > 0 && queuedBytes + size > queuedBytesMax) return false;
    if (this.#current.length > FIRST_MESSAGE_OFFSET && this.#current.length + size > PEER_FRAME_BYTES_TARGET)
      this.#completeCurrentFrame();
    if (message instanceof Uint8Array) {
      if (isImmutable && length >= UNCOPIED_BYTES_MIN) this.#pushUncopied([message], length);
      else this.#current.block(message);
    } else if (length >= UNCOPIED_BYTES_MIN) this.#pushUncopied(message, length);
    else this.#pushParts(message, length);
    return true;
  }

  /**
   * Copies the parts into the current frame, which costs less than a socket write for each. The checksum of a large
   * part is usually cached, so it is combined with the frame's checksum instead of being computed again.
   */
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

  /** Fills in the header of the current frame, which the caller must then reset or replace. */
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
    const headers = emptyFrame(FIRST_MESSAGE_OFFSET + MESSAGE_HEADER_BYTES);
    headers.u32(length);
    headers.patchU32(0, headers.length - FRAME_HEADER_BYTES + length);
    let checksum = this.#env.checksum(headers.raw.subarray(FRAME_HEADER_BYTES, headers.length));
    for (const part of parts) checksum = cachedChecksum(this.#env, part, checksum);
    headers.patchU32(4, checksum);
    this.#enqueue(headers.view());
    for (const part of parts) this.#enqueue(part);
  }

  /** Queues a complete frame behind all messages. */
  pushFrame(frame: Uint8Array): void {
    if (this.#current.length > FIRST_MESSAGE_OFFSET) this.#completeCurrentFrame();
    this.#enqueue(frame);
  }

  /** Queues a complete frame ahead of the current one, whose buffer therefore stays in use. */
  pushUnorderedFrame(frame: Uint8Array): void {
    this.#enqueue(frame);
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
    const isAccepted = stream.writeFrame(this.#current.view());
    if (isAccepted && this.#current.raw.length <= REUSED_BUFFER_BYTES_MAX) {
      resetFrame(this.#current);
    } else {
      if (!isAccepted) this.#inFlight = this.#current;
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
