/**
 * Tracks which buffers are never written again. Most byte arrays in sherd are views of reused buffers, and must be
 * copied by anyone who keeps them. A large value in an immutable buffer can be kept, and its checksum cached, without a
 * copy.
 */

import { isAppendBuffer } from "./append-buffer.ts";

/** The buffers that were passed to `markImmutable`, such as those of large log entries. */
const immutableBuffers: WeakSet<ArrayBufferLike> = new WeakSet();
/** A value that fills at least this fraction of an immutable buffer is not copied, and keeps the whole buffer alive. */
const RETAINED_FRACTION_MIN = 7 / 8;

/** Declares that the buffer underlying `bytes` will never be written again. */
export function markImmutable(bytes: Uint8Array): void {
  immutableBuffers.add(bytes.buffer);
}

export const isImmutable = (bytes: Uint8Array): boolean => immutableBuffers.has(bytes.buffer);

/**
 * Returns true if the caller may keep the value instead of a copy. That requires a buffer in which the value is never
 * overwritten. The value must also fill most of that buffer, because keeping the value keeps the whole buffer alive.
 */
export function canRetainWithoutCopy(value: Uint8Array): boolean {
  const { buffer, byteOffset, length } = value;
  if (length === buffer.byteLength) return true;
  if (length >= RETAINED_FRACTION_MIN * buffer.byteLength && immutableBuffers.has(buffer)) return true;
  return byteOffset === 0 && 2 * length >= buffer.byteLength && isAppendBuffer(buffer);
}
