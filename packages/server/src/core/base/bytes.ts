import { assert } from "./assert.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

export function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && compareBytes(left, right) === 0;
}

/** Order of unsigned bytes, a prefix before what it begins: the order of every engine. */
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

/** From so many bytes on a view and a call copy faster than a loop. */
const CALL_BYTES_MIN = 32;

/** Copies a part of `source`. For all of it `set` is the fastest, however few bytes it has. */
export function copyPart(target: Uint8Array, at: number, source: Uint8Array, from: number, to: number): void {
  if (to - from >= CALL_BYTES_MIN) target.set(source.subarray(from, to), at);
  else for (let i = from, next = at; i < to; i += 1, next += 1) target[next] = source[i] as number;
}

const TWO_32 = 0x1_0000_0000;

/** Little-endian integers where they stand. */
export const u16At = (bytes: Uint8Array, at: number): number =>
  (bytes[at] as number) | ((bytes[at + 1] as number) << 8);

export const u32At = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)) >>>
  0;

/** Big-endian, so that words sort as their bytes do. */
export function putWord(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word >>> 24;
  bytes[at + 1] = word >>> 16;
  bytes[at + 2] = word >>> 8;
  bytes[at + 3] = word;
}

export function u64At(bytes: Uint8Array, at: number): number {
  const high = u32At(bytes, at + 4);
  // Without the product V8 keeps a small number as an integer.
  return high === 0 ? u32At(bytes, at) : high * TWO_32 + u32At(bytes, at);
}

/**
 * Appends little-endian fields to one growing buffer. Reused from pass to pass: `view()` is valid until the next
 * write or `reset()`; whoever keeps bytes beyond that takes `copy()`.
 */
export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  /** Of `#bytes`. An array looks for its own outside of JavaScript each time. */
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

  /** Takes back what was written behind this length. */
  rewind(length: number): void {
    assert(length <= this.#length, "only what was written can be taken back");
    this.#length = length;
  }

  /** Makes room for `count` more bytes and returns where they begin; the caller fills them through `raw`. */
  skip(count: number): number {
    const at = this.#length;
    const needed = at + count;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#length = needed;
    return at;
  }

  /** The backing bytes. Detached from this writer by its next growth. */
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

  /** A safe integer as u64. */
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

  /** u32 length, then the bytes. */
  block(value: Uint8Array): void {
    this.u32(value.length);
    this.bytes(value);
  }

  patchU16(at: number, value: number): void {
    assert(at + 2 <= this.#length, "a patch lies within what was written");
    this.#view.setUint16(at, value, true);
  }

  /** Overwrites a u32 written or skipped before: lengths and checksums that are known only afterwards. */
  patchU32(at: number, value: number): void {
    assert(at + 4 <= this.#length, "a patch lies within what was written");
    this.#view.setUint32(at, value, true);
  }

  view(from = 0, to: number = this.#length): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#buffer, from, to - from);
  }

  copy(): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(0, this.#length);
  }

  #grow(needed: number): void {
    // For a large value no more than it and what goes with it takes: buffers count as memory that the collector has to look after.
    const capacity = Math.max(this.#bytes.length * 2, needed + Math.floor(needed / 16));
    const bytes = new Uint8Array(capacity);
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#view = new DataView(this.#buffer);
  }
}

/** A view of the input for each reader would cost more than most of them read. */
const doubleBytes = new Uint8Array(8);
const double = new DataView(doubleBytes.buffer);

/** The end of the input came before the end of a field. Callers turn it into the coded error of their format. */
export class ShortInput extends Error {
  override readonly name = "ShortInput";
}

/** Reads what a `ByteWriter` wrote. Throws `ShortInput` instead of ever reading past the end, and for what none writes. */
export class ByteReader {
  readonly bytes: Uint8Array;
  /** Of `bytes`, once a view was made. */
  #buffer: ArrayBufferLike | undefined;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  get remaining(): number {
    return this.bytes.length - this.at;
  }

  #take(count: number): number {
    const at = this.at;
    if (at + count > this.bytes.length) throw new ShortInput(`${count} bytes wanted, ${this.remaining} left`);
    this.at = at + count;
    return at;
  }

  u8(): number {
    return this.bytes[this.#take(1)] as number;
  }

  u16(): number {
    return u16At(this.bytes, this.#take(2));
  }

  u32(): number {
    return u32At(this.bytes, this.#take(4));
  }

  u64(): number {
    const at = this.#take(8);
    const value = u64At(this.bytes, at);
    // Outside input may say anything; nothing that a ByteWriter wrote does.
    if (!Number.isSafeInteger(value)) throw new ShortInput(`The u64 at byte ${at} is larger than any that is written.`);
    return value;
  }

  f64(): number {
    copyPart(doubleBytes, 0, this.bytes, this.#take(8), this.at);
    return double.getFloat64(0, true);
  }

  /** A view, not a copy: valid as long as the input is. */
  take(count: number): Uint8Array {
    const at = this.#take(count);
    this.#buffer ??= this.bytes.buffer;
    return new Uint8Array(this.#buffer, this.bytes.byteOffset + at, count);
  }

  skip(count: number): void {
    this.#take(count);
  }

  /** u32 length, then a view of so many bytes. */
  block(): Uint8Array {
    return this.take(this.u32());
  }
}
