/**
 * The framing of a peer connection. A frame is a header and a body, and the first byte of the body is the frame's kind.
 * In a frame of the kind FRAME_MESSAGES, the rest is a sequence of messages, each with a length prefix.
 */

import { assert, type ByteWriter, UNSHARED_MESSAGE_BYTES_MIN } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

/** The header holds the length of the body and its CRC-32, each as a u32. */
export const FRAME_HEADER_BYTES = 8;
export const FIRST_MESSAGE_OFFSET: number = FRAME_HEADER_BYTES + 1;
export const MESSAGE_HEADER_BYTES = 4;
/**
 * A buffer that has grown beyond this size for one large message is not reused, because the receiver of such a message
 * may keep a reference to it.
 */
export const REUSED_BUFFER_BYTES_MAX: number = UNSHARED_MESSAGE_BYTES_MIN;

export type Checksummer = Pick<Env, "checksum">;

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
