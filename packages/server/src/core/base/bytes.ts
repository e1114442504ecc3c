import { assert } from "./assert.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

export function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && compareBytes(left, right) === 0;
}

/** Compares lexicographically by unsigned bytes, with a prefix sorting first. Every storage engine uses this order. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length);
  for (let i = 0; i < shared; i += 1) {
    const difference = (left[i] as number) - (right[i] as number);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const out = new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}

/** From this length on, `subarray` and `set` copy faster than a loop. */
const CALL_BYTES_MIN = 32;

/** Copies a range of `source`. To copy all of `source`, call `set` instead, which is faster at any length. */
export function copyPart(target: Uint8Array, at: number, source: Uint8Array, from: number, to: number): void {
  if (to - from >= CALL_BYTES_MIN) target.set(source.subarray(from, to), at);
  else for (let i = from, next = at; i < to; i += 1, next += 1) target[next] = source[i] as number;
}

const TWO_32 = 0x1_0000_0000;

/** Reads a little-endian integer at an offset, as do `u32At` and `u64At`. */
export const u16At = (bytes: Uint8Array, at: number): number =>
  (bytes[at] as number) | ((bytes[at + 1] as number) << 8);

export const u32At = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)) >>>
  0;

/** Writes a 32-bit integer in big-endian order, so that numeric order and byte order agree. */
export function putU32BigEndian(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word >>> 24;
  bytes[at + 1] = word >>> 16;
  bytes[at + 2] = word >>> 8;
  bytes[at + 3] = word;
}

export function u64At(bytes: Uint8Array, at: number): number {
  const high = u32At(bytes, at + 4);
  // Skipping the multiplication lets V8 keep a small number as an integer instead of a double.
  return high === 0 ? u32At(bytes, at) : high * TWO_32 + u32At(bytes, at);
}

/**
 * Appends little-endian fields to a growable buffer. Writers are usually reused, so the result of `view()` is valid
 * only until the next write or `reset()`. A caller that needs the bytes for longer must use `copy()`.
 */
export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  /** Caches `#bytes.buffer`, because that getter calls into native code each time. */
  #buffer: ArrayBuffer;
  #view: DataView;
  #length = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
    this.#buffer = this.#bytes.buffer;
    this.#view = new DataView(this.#buffer);
  }

  get length(): number {
    return this.#length;
  }

  reset(): void {
    this.#length = 0;
  }

  /** Discards everything that was written after the first `length` bytes. */
  rewind(length: number): void {
    assert(length <= this.#length, "a writer is not rewound past its end");
    this.#length = length;
  }

  /** Reserves `count` more bytes and returns their offset. The caller fills them through `raw`. */
  skip(count: number): number {
    const at = this.#length;
    const needed = at + count;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#length = needed;
    return at;
  }

  /** The backing array. The writer replaces it when the buffer grows, so the caller must not keep it across writes. */
  get raw(): Uint8Array<ArrayBuffer> {
    return this.#bytes;
  }

  u8(value: number): void {
    const at = this.skip(1);
    this.#bytes[at] = value;
  }

  u16(value: number): void {
    const at = this.skip(2);
    this.#view.setUint16(at, value, true);
  }

  u32(value: number): void {
    const at = this.skip(4);
    this.#view.setUint32(at, value, true);
  }

  /** Writes a non-negative safe integer as a u64. */
  u64(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, "a u64 field holds a safe, non-negative integer");
    const at = this.skip(8);
    this.#view.setUint32(at, value >>> 0, true);
    this.#view.setUint32(at + 4, Math.floor(value / TWO_32), true);
  }

  f64(value: number): void {
    const at = this.skip(8);
    this.#view.setFloat64(at, value, true);
  }

  bytes(value: Uint8Array): void {
    const at = this.skip(value.length);
    this.#bytes.set(value, at);
  }

  /** Writes a u32 length followed by the bytes. */
  block(value: Uint8Array): void {
    this.u32(value.length);
    this.bytes(value);
  }

  patchU16(at: number, value: number): void {
    assert(at + 2 <= this.#length, "a patch lies within the written bytes");
    this.#view.setUint16(at, value, true);
  }

  /** Overwrites a u32 that was written or reserved earlier, for lengths and checksums that are only known later. */
  patchU32(at: number, value: number): void {
    assert(at + 4 <= this.#length, "a patch lies within the written bytes");
    this.#view.setUint32(at, value, true);
  }

  view(from = 0, to: number = this.#length): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#buffer, from, to - from);
  }

  copy(): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(0, this.#length);
  }

  #grow(needed: number): void {
    // A large value gets only a little spare capacity, because large buffers make the garbage collector run more often.
    const capacity = Math.max(this.#bytes.length * 2, needed + Math.floor(needed / 16));
    const bytes = new Uint8Array(capacity);
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#view = new DataView(this.#buffer);
  }
}

/** Scratch space for decoding doubles. Creating a DataView for each reader would cost more than most readers' work. */
const doubleBytes = new Uint8Array(8);
const double = new DataView(doubleBytes.buffer);

/**
 * Thrown when the input ends in the middle of a field. Callers convert it to the error that they report for malformed
 * data, such as a `SherdError`.
 */
export class ShortInput extends Error {
  override readonly name = "ShortInput";
}

/**
 * Reads the fields that a `ByteWriter` wrote. Throws `ShortInput` if the input is truncated or contains a value that no
 * writer produces.
 */
export class ByteReader {
  readonly bytes: Uint8Array;
  /** Caches `bytes.buffer` once the first view has been created. */
  #buffer: ArrayBufferLike | undefined;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  get remaining(): number {
    return this.bytes.length - this.at;
  }

  #advance(count: number): number {
    const at = this.at;
    if (at + count > this.bytes.length) throw new ShortInput(`expected ${count} bytes, found ${this.remaining}`);
    this.at = at + count;
    return at;
  }

  u8(): number {
    return this.bytes[this.#advance(1)] as number;
  }

  u16(): number {
    return u16At(this.bytes, this.#advance(2));
  }

  u32(): number {
    return u32At(this.bytes, this.#advance(4));
  }

  u64(): number {
    const at = this.#advance(8);
    const value = u64At(this.bytes, at);
    // External input can contain any value, but a ByteWriter only writes safe integers.
    if (!Number.isSafeInteger(value)) throw new ShortInput(`The u64 at byte ${at} is not a safe integer.`);
    return value;
  }

  f64(): number {
    copyPart(doubleBytes, 0, this.bytes, this.#advance(8), this.at);
    return double.getFloat64(0, true);
  }

  /** Returns the next `count` bytes as a view, which is valid as long as the input is. */
  take(count: number): Uint8Array {
    const at = this.#advance(count);
    this.#buffer ??= this.bytes.buffer;
    return new Uint8Array(this.#buffer, this.bytes.byteOffset + at, count);
  }

  skip(count: number): void {
    this.#advance(count);
  }

  /** Reads a u32 length and returns a view of that many bytes. */
  block(): Uint8Array {
    return this.take(this.u32());
  }
}
