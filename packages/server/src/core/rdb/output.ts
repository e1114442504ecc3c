import { ByteWriter, putU32BigEndian } from "../base/index.ts";
import { Prefix } from "./format.ts";
import type { Integer } from "./integers.ts";
import { lzfCompress } from "./lzf.ts";

/** Shorter strings rarely become shorter by compression. */
const COMPRESSED_BYTES_MIN = 64;
/** The length of -2147483648. */
const INT32_DIGITS_MAX = 11;
const MINUS = 0x2d;
const DIGIT_ZERO = 0x30;

/** Returns the 32-bit integer that has exactly this decimal form, if there is one. */
function int32Of(bytes: Uint8Array): number | undefined {
  if (bytes.length === 0 || bytes.length > INT32_DIGITS_MAX) return undefined;
  const isNegative = bytes[0] === MINUS;
  let magnitude = 0;
  for (let at = isNegative ? 1 : 0; at < bytes.length; at += 1) {
    const digit = (bytes[at] as number) - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return undefined;
    magnitude = magnitude * 10 + digit;
    if (magnitude === 0 && bytes.length > 1) return undefined;
  }
  const value = isNegative ? -magnitude : magnitude;
  return (value | 0) === value && !(isNegative && magnitude === 0) ? value : undefined;
}

/** Writes the primitives of RDB. */
export class RdbOutput extends ByteWriter {
  /** Writes an unsigned integer of up to 64 bits in RDB's encoding for lengths. */
  count(value: Integer): void {
    if (value < 0x40) return this.u8(Number(value));
    if (value < 0x4000) {
      this.u8(0x40 | (Number(value) >>> 8));
      return this.u8(Number(value));
    }
    const isWide = value >= 2 ** 32;
    this.u8(isWide ? Prefix.length64 : Prefix.length32);
    if (isWide) this.#u32BigEndian(Number(BigInt(value) >> 32n));
    this.#u32BigEndian(Number(BigInt.asUintN(32, BigInt(value))));
  }

  /** Writes -1 in eight bytes, which stands for a time that is not set. */
  minusOne(): void {
    this.u32(0xffffffff);
    this.u32(0xffffffff);
  }

  #u32BigEndian(word: number): void {
    const at = this.skip(4);
    putU32BigEndian(this.raw, at, word);
  }

  /** Writes a string in the shortest encoding. */
  string(bytes: Uint8Array): void {
    const integer = int32Of(bytes);
    if (integer !== undefined) return this.#integer(integer);
    const packed = bytes.length >= COMPRESSED_BYTES_MIN ? lzfCompress(bytes) : undefined;
    if (packed !== undefined) {
      this.u8(Prefix.lzf);
      this.count(packed.length);
    }
    this.count(bytes.length);
    this.bytes(packed ?? bytes);
  }

  /**
   * Writes a string that has at least one piece, and yields between the pieces. A string in several pieces is not
   * compressed, because the compressed length would have to come first.
   */
  *pieces(length: number, pieces: Iterable<Uint8Array>): Generator<void> {
    let isFirst = true;
    for (const piece of pieces) {
      if (isFirst && piece.length === length) return this.string(piece);
      if (isFirst) this.count(length);
      isFirst = false;
      this.bytes(piece);
      yield;
    }
  }

  #integer(value: number): void {
    const prefix =
      (value << 24) >> 24 === value ? Prefix.int8 : (value << 16) >> 16 === value ? Prefix.int16 : Prefix.int32;
    this.u8(prefix);
    for (let byte = 0; byte < 1 << (prefix - Prefix.int8); byte += 1) this.u8(value >> (8 * byte));
  }
}
