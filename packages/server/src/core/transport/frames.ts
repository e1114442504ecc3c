import { assert, type ByteWriter, UNSHARED_MESSAGE_BYTES_MIN } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { PEER_FRAME_BYTES_MAX } from "./limits.ts";

/** u32 length of the body, u32 CRC-32 of the body. */
export const FRAME_HEADER_BYTES = 8;
export const FIRST_MESSAGE_OFFSET: number = FRAME_HEADER_BYTES + 1;
export const MESSAGE_HEADER_BYTES = 4;
/**
 * Larger buffers, grown for a single huge message, are not reused: the receiver of such a message may keep a reference
 * to it.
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
