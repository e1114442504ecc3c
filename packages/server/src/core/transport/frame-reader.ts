import { EMPTY_BYTES, u32At } from "../base/index.ts";
import { MalformedPeerBytes } from "./codec.ts";
import { type Checksummer, FRAME_HEADER_BYTES, MESSAGE_HEADER_BYTES, REUSED_BUFFER_BYTES_MAX } from "./frames.ts";

/**
 * Splits a byte stream into frame bodies. A frame within one chunk is passed on as a view of that chunk; a frame that
 * spans chunks is assembled in a reused buffer. A body is valid only during the callback, unless it is larger than
 * REUSED_BUFFER_BYTES_MAX.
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
