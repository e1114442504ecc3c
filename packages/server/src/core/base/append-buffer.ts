/**
 * Append buffers for string values. A large value is allocated with spare capacity, so that the next append can write
 * in place instead of copying the value. Existing views of the shorter value are unaffected.
 */
const KIB = 1024;
/** Values below this size get no spare capacity, because copying them is cheap. */
const SPARE_FROM_BYTES = 64 * KIB;
/** The spare capacity is the value's length divided by this number. */
const SPARE_DIVISOR = 4;
/** The maximum spare capacity. It must stay small, because memory accounting only counts the lengths of values. */
const SPARE_BYTES_MAX = 256 * KIB;

/** The number of bytes in use in each append buffer. */
const usedBytes: WeakMap<ArrayBufferLike, number> = new WeakMap();

/** Returns the concatenation of both arguments. `before` is not modified, but the result may share its buffer. */
export function appended(before: Uint8Array, part: Uint8Array): Uint8Array {
  const { buffer } = before;
  const length = before.length + part.length;
  // Append in place only if no other value with the same prefix has already used the spare capacity.
  if (usedBytes.get(buffer) === before.length && length <= buffer.byteLength) {
    const value = new Uint8Array(buffer, 0, length);
    value.set(part, before.length);
    usedBytes.set(buffer, length);
    return value;
  }
  const hasSpare = length >= SPARE_FROM_BYTES;
  const spare = hasSpare ? Math.min(SPARE_BYTES_MAX, Math.floor(length / SPARE_DIVISOR)) : 0;
  const value = new Uint8Array(new ArrayBuffer(length + spare), 0, length);
  value.set(before);
  value.set(part, before.length);
  if (hasSpare) usedBytes.set(value.buffer, length);
  return value;
}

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
  return byteOffset === 0 && 2 * length >= buffer.byteLength && usedBytes.has(buffer);
}
