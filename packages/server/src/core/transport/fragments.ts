/** The frames with which a link interleaves large messages, and acknowledges what it has received. */

import { ByteWriter, ROUTING_QUEUE_BYTES_MAX, u32At } from "../base/index.ts";
import { FRAME_ACK, FRAME_FRAGMENT, MalformedPeerBytes } from "./codec.ts";
import { beginFrame, type Checksummer, endFrame, FIRST_MESSAGE_OFFSET } from "./frames.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

/** Only a longer message is fragmented. */
export const FRAGMENT_BYTES_MIN: number = 16 * 1024;
/** The header has the id of the message and its total size. */
export const FRAGMENT_HEADER_BYTES = 8;

export function encodeAck(env: Checksummer, bytes: number): Uint8Array {
  const out = new ByteWriter(FIRST_MESSAGE_OFFSET + 4);
  const start = beginFrame(out);
  out.u8(FRAME_ACK);
  out.u32(bytes);
  endFrame(out, start, env);
  return out.view();
}

export interface OutgoingMessage {
  readonly id: number;
  readonly parts: readonly Uint8Array[];
  readonly length: number;
  sentBytes: number;
}

/** Returns a frame with the `bytes` of the message that follow those already sent. */
export function encodeFragment(env: Checksummer, message: OutgoingMessage, bytes: number): Uint8Array {
  const out = new ByteWriter(FIRST_MESSAGE_OFFSET + FRAGMENT_HEADER_BYTES + bytes);
  const start = beginFrame(out);
  out.u8(FRAME_FRAGMENT);
  out.u32(message.id >>> 0);
  out.u32(message.length);
  let from = message.sentBytes;
  for (const part of message.parts) {
    if (from < part.length && from + bytes > 0) out.bytes(part.subarray(Math.max(0, from), from + bytes));
    from -= part.length;
  }
  endFrame(out, start, env);
  return out.view();
}

/** Assembles the fragmented messages of one stream. Together they are no larger than the sender's queue. */
export class FragmentAssembler {
  readonly #messages: Map<number, { readonly bytes: Uint8Array; filled: number }> = new Map();
  #heldBytes = 0;

  /** Returns the message if the fragment completes it. Its memory is never reused. Throws `MalformedPeerBytes`. */
  add(fragment: Uint8Array): Uint8Array | undefined {
    if (fragment.length <= FRAGMENT_HEADER_BYTES) throw new MalformedPeerBytes("an empty fragment");
    const id = u32At(fragment, 0);
    const length = u32At(fragment, 4);
    const bytes = fragment.subarray(FRAGMENT_HEADER_BYTES);
    let message = this.#messages.get(id);
    if (message === undefined) {
      const lengthMax = Math.min(PEER_FRAME_BYTES_MAX, ROUTING_QUEUE_BYTES_MAX - this.#heldBytes);
      if (length <= FRAGMENT_BYTES_MIN || length > lengthMax)
        throw new MalformedPeerBytes(`a fragmented message of ${length} bytes, with room for ${lengthMax}`);
      message = { bytes: new Uint8Array(length), filled: 0 };
      this.#messages.set(id, message);
      this.#heldBytes += length;
    }
    if (length !== message.bytes.length || message.filled + bytes.length > length)
      throw new MalformedPeerBytes("a fragment that does not fit its message");
    message.bytes.set(bytes, message.filled);
    message.filled += bytes.length;
    if (message.filled < length) return undefined;
    this.#messages.delete(id);
    this.#heldBytes -= length;
    return message.bytes;
  }
}
