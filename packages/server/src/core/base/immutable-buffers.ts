import { isAppendBuffer } from "./append-buffer.ts";

/** The immutable buffers of log entries and messages that arrived in one piece. */
const immutableBuffers: WeakSet<ArrayBufferLike> = new WeakSet();
/** A value that fills at least this fraction of an immutable buffer is not copied, and keeps the whole buffer alive. */
const RETAINED_FRACTION_MIN = 7 / 8;

/** Declares that the buffer underlying `bytes` will never be written again. */
export function markImmutable(bytes: Uint8Array): void {
  immutableBuffers.add(bytes.buffer);
}

export const isImmutable = (bytes: Uint8Array): boolean => immutableBuffers.has(bytes.buffer);

/**
 * Returns true if the value is immutable and fills most of its buffer, so that the caller can retain it without a copy.
 */
export function canRetainWithoutCopy(value: Uint8Array): boolean {
  const { buffer, byteOffset, length } = value;
  if (length === buffer.byteLength) return true;
  if (length >= RETAINED_FRACTION_MIN * buffer.byteLength && immutableBuffers.has(buffer)) return true;
  return byteOffset === 0 && 2 * length >= buffer.byteLength && isAppendBuffer(buffer);
}
