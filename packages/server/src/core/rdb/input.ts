import { concatBytes, EMPTY_BYTES, STRING_BYTES_MAX, smallBytes } from "../base/index.ts";
import { Crc64 } from "./crc64.ts";
import { invalid, Prefix } from "./format.ts";
import { digitsOf, signedAt, u32BigEndianAt } from "./integers.ts";
import { LZF_RATIO_MAX, LzfDecoder, MATCH_MAX, WINDOW_BYTES } from "./lzf.ts";

/**
 * A decoder, as a coroutine. It yields when it needs more input, and the caller resumes it after `push` or `end`. It
 * also yields after each step, if its input has `stepBytes`.
 */
export type Decoding<T> = Generator<void, T, void>;

/** A string value that is longer than this is decoded in pieces of about this size. */
export const PIECE_BYTES: number = 512 * 1024;

const double = new DataView(new ArrayBuffer(8));
const doubleBytes = new Uint8Array(double.buffer);

/** How a string is stored. `packedLength` is undefined unless it is compressed. */
interface StringHeader {
  readonly length: number;
  readonly packedLength: number | undefined;
}

/** Reads the primitives of RDB from input that arrives in chunks. Results may be views of those chunks. */
export class RdbInput {
  #bytes: Uint8Array = EMPTY_BYTES;
  #at = 0;
  /** The offset of `#bytes` in the whole input. */
  #start = 0;
  #hasEnded = false;
  /** Covers the input before `#bytes`. */
  readonly #crc = new Crc64();
  readonly #onExpand: (bytes: number) => void;
  readonly #stepBytes: number;
  /** The offset at which the current step ends. */
  #stepEnd: number;

  /**
   * `onExpand` is called with the size of each compressed string before that is decompressed, and may throw. A decoder
   * yields between two strings once it has used `stepBytes` of input, so that its caller can do other work.
   */
  constructor(onExpand: (bytes: number) => void = () => {}, stepBytes: number = Number.POSITIVE_INFINITY) {
    this.#onExpand = onExpand;
    this.#stepBytes = stepBytes;
    this.#stepEnd = stepBytes;
  }

  /** The number of bytes that have been decoded. */
  get offset(): number {
    return this.#start + this.#at;
  }

  /** The bytes that have arrived and have not been decoded. */
  get rest(): Uint8Array {
    return this.#bytes.subarray(this.#at);
  }

  /** Adds input, which the caller must not change afterwards. */
  push(chunk: Uint8Array): void {
    this.#dropDecoded();
    // A plain view makes `slice` copy, which it would not do for a Buffer.
    const plain = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    this.#bytes = this.#bytes.length === 0 ? plain : concatBytes([this.#bytes, plain]);
  }

  /** No more input will come. From now on, a decoder throws instead of waiting for it. */
  end(): void {
    this.#hasEnded = true;
  }

  /** The checksum of the bytes that have been decoded. */
  checksum(): Uint8Array {
    this.#dropDecoded();
    return this.#crc.digest();
  }

  #dropDecoded(): void {
    this.#crc.update(this.#bytes.subarray(0, this.#at));
    this.#bytes = this.rest;
    this.#start += this.#at;
    this.#at = 0;
  }

  /** Returns true if the decoder must wait for `count` bytes. */
  #lacks(count: number): boolean {
    if (this.#at + count <= this.#bytes.length) return false;
    return this.#hasEnded ? invalid("the data ends too early") : true;
  }

  /** Returns true, and begins the next step, if the current one is over. */
  #endsStep(): boolean {
    if (this.offset < this.#stepEnd) return false;
    this.#stepEnd = this.offset + this.#stepBytes;
    return true;
  }

  /** Returns the offset of the skipped bytes. */
  #skip(count: number): number {
    this.#at += count;
    return this.#at - count;
  }

  #take(count: number): Uint8Array {
    return this.#bytes.subarray(this.#skip(count), this.#at);
  }

  *byte(): Decoding<number> {
    while (this.#lacks(1)) yield;
    return this.#bytes[this.#skip(1)] as number;
  }

  *bytes(count: number): Decoding<Uint8Array> {
    if (this.#endsStep()) yield;
    if (!this.#lacks(count)) return this.#take(count);
    const whole = new Uint8Array(count);
    for (let filled = 0; filled < count; ) {
      while (this.#lacks(1)) yield;
      const part = this.#take(Math.min(count - filled, this.#bytes.length - this.#at));
      whole.set(part, filled);
      filled += part.length;
    }
    return whole;
  }

  /** Reads a little-endian signed integer. One beyond 2^53 is rounded. */
  *signed(size: 4 | 8): Decoding<number> {
    while (this.#lacks(size)) yield;
    return Number(signedAt(this.#bytes, this.#skip(size), size));
  }

  *double(): Decoding<number> {
    while (this.#lacks(8)) yield;
    doubleBytes.set(this.#take(8));
    return double.getFloat64(0, true);
  }

  #lacksLength(): boolean {
    if (this.#lacks(1)) return true;
    const first = this.#bytes[this.#at] as number;
    if (first > Prefix.length64) invalid("a length has an unknown encoding");
    return this.#lacks(first < 0x40 ? 1 : first < Prefix.length32 ? 2 : first === Prefix.length32 ? 5 : 9);
  }

  #takeLength(): number {
    const bytes = this.#bytes;
    const first = bytes[this.#skip(1)] as number;
    if (first < 0x40) return first;
    if (first < Prefix.length32) return ((first & 0x3f) << 8) | (bytes[this.#skip(1)] as number);
    const word = u32BigEndianAt(bytes, this.#skip(4));
    return first === Prefix.length32 ? word : word * 2 ** 32 + u32BigEndianAt(bytes, this.#skip(4));
  }

  /** Reads a length, which is how RDB stores most unsigned integers. One beyond 2^53 is rounded. */
  *length(): Decoding<number> {
    while (this.#lacksLength()) yield;
    return this.#takeLength();
  }

  /** Works like `length`, without rounding. */
  *exactLength(): Decoding<bigint> {
    while (this.#lacksLength()) yield;
    const [bytes, at] = [this.#bytes, this.#at];
    const rounded = this.#takeLength();
    if (Number.isSafeInteger(rounded)) return BigInt(rounded);
    return (BigInt(u32BigEndianAt(bytes, at + 1)) << 32n) | BigInt(u32BigEndianAt(bytes, at + 5));
  }

  /** Reads a string in any of its encodings. A longer one than `lengthMax` is invalid, and is not decompressed. */
  *string(lengthMax: number = STRING_BYTES_MAX): Decoding<Uint8Array> {
    if (this.#endsStep()) yield;
    const short = this.#shortString();
    if (short !== undefined) return short;
    let header = this.#stringHeader();
    for (; header === undefined; header = this.#stringHeader()) yield;
    if (header instanceof Uint8Array) return header;
    if (header.length > lengthMax) invalid(`an element has ${header.length} bytes, and the limit is ${lengthMax}`);
    const stored = header.packedLength ?? header.length;
    return unpacked(this.#lacks(stored) ? yield* this.bytes(stored) : this.#take(stored), header);
  }

  /** Works like `string` for a string of any length, and takes bounded memory. */
  *pieces(take: (piece: Uint8Array) => void): Decoding<void> {
    if (this.#endsStep()) yield;
    let header = this.#stringHeader();
    for (; header === undefined; header = this.#stringHeader()) yield;
    if (header instanceof Uint8Array) return take(header);
    const { length, packedLength } = header;
    const stored = packedLength ?? length;
    if (length <= PIECE_BYTES)
      return take(unpacked(this.#lacks(stored) ? yield* this.bytes(stored) : this.#take(stored), header));
    if (packedLength !== undefined) return yield* this.#decompressInPieces(packedLength, length, take);
    for (let left = length; left > 0; left -= PIECE_BYTES) take(yield* this.bytes(Math.min(left, PIECE_BYTES)));
  }

  /** The fast path, for a plain string of less than 64 bytes that has arrived. */
  #shortString(): Uint8Array | undefined {
    const length = this.#bytes[this.#at];
    if (length === undefined || length >= 0x40 || this.#at + length >= this.#bytes.length) return undefined;
    this.#at += 1;
    return this.#take(length);
  }

  /** Returns the string itself if it is stored as an integer. Consumes nothing until the whole header has arrived. */
  #stringHeader(): StringHeader | Uint8Array | undefined {
    const start = this.#at;
    const header = this.#takeStringHeader();
    if (header === undefined) this.#at = start;
    return header;
  }

  #takeStringHeader(): StringHeader | Uint8Array | undefined {
    if (this.#lacks(1)) return undefined;
    const first = this.#bytes[this.#at] as number;
    if (first < Prefix.int8)
      return this.#lacksLength() ? undefined : { length: this.#takeLength(), packedLength: undefined };
    this.#at += 1;
    if (first < Prefix.lzf) {
      const size = 1 << (first - Prefix.int8);
      return this.#lacks(size) ? undefined : digitsOf(signedAt(this.#bytes, this.#skip(size), size));
    }
    if (first !== Prefix.lzf) invalid("a string has an unknown encoding");
    if (this.#lacksLength()) return undefined;
    const packedLength = this.#takeLength();
    if (this.#lacksLength()) return undefined;
    const length = this.#takeLength();
    if (length > packedLength * LZF_RATIO_MAX || packedLength > 2 * length)
      invalid("a compressed string has an impossible length");
    if (this.#hasEnded) this.#lacks(packedLength);
    this.#onExpand(length);
    return { length, packedLength };
  }

  /** The decoder's buffer holds the window of earlier output, followed by the next piece. */
  *#decompressInPieces(packedLength: number, length: number, take: (piece: Uint8Array) => void): Decoding<void> {
    const decoder = new LzfDecoder(new Uint8Array(WINDOW_BYTES + PIECE_BYTES + MATCH_MAX));
    const end = this.offset + packedLength;
    let [window, left] = [0, length];
    while (this.offset < end) {
      const to = Math.min(this.#bytes.length, end - this.#start);
      this.#at = decoder.decode(this.#bytes, this.#at, to, window + PIECE_BYTES);
      if (decoder.length >= window + PIECE_BYTES || this.offset === end) {
        left -= decoder.length - window;
        if (left < 0) invalid(WRONG_LENGTH);
        take(decoder.output.slice(window, decoder.length));
        window = Math.min(WINDOW_BYTES, decoder.length);
        decoder.output.copyWithin(0, decoder.length - window, decoder.length);
        decoder.length = window;
        if (this.#endsStep()) yield;
      } else if (this.#start + to === end) invalid(WRONG_LENGTH);
      else if (this.#lacks(to - this.#at + 1)) yield;
    }
    if (left > 0) invalid(WRONG_LENGTH);
  }
}

const WRONG_LENGTH = "a compressed string does not have the length that it says";

function unpacked(stored: Uint8Array, { length, packedLength }: StringHeader): Uint8Array {
  if (packedLength === undefined) return stored;
  const decoder = new LzfDecoder(smallBytes(length));
  if (decoder.decode(stored, 0, packedLength, length) < packedLength || decoder.length < length) invalid(WRONG_LENGTH);
  return decoder.output;
}

/** A payload is checked and decoded in steps of about this much input. */
export const STEP_BYTES: number = 16 * 1024;

/** Runs a decoder on input that is complete, and yields after each step. The decoder must use all of the input. */
export function* decodeAll<T>(
  bytes: Uint8Array,
  decoder: (input: RdbInput) => Decoding<T>,
  onExpand?: (bytes: number) => void,
): Decoding<T> {
  const input = new RdbInput(onExpand, STEP_BYTES);
  input.push(bytes);
  input.end();
  const result = yield* decoder(input);
  return input.offset === bytes.length ? result : invalid("bytes follow the end of the data");
}

/** Runs all steps of a decoder whose input is complete. */
export function withoutPause<T>(steps: Decoding<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
