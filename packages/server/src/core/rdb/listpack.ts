import { ByteWriter, u32At } from "../base/index.ts";
import { invalid } from "./format.ts";
import { digitsOf, type Integer, signedAt } from "./integers.ts";

/*
 * A listpack is u32 size, u16 number of elements, the elements and the byte 255. Each element is followed by its own
 * size, for reading backwards.
 */

const HEADER_BYTES = 6;
const END = 0xff;
const STRING_32 = 0xf0;
const INT_32 = 0xf3;
const INT_64 = 0xf4;
/** The sizes of the integers whose first bytes are 0xf1 to 0xf4. */
const INTEGER_SIZES = [2, 3, 4, 8];
/** The header has this count if there are more elements. */
const COUNT_MAX = 0xffff;

/** Reads the strings of one of Redis' compact encodings in order. */
export interface Elements {
  readonly isAtEnd: boolean;
  /** Throws if there is none. */
  next(): Uint8Array;
}

/** The number of 7-bit groups in an element's size. */
const groupsOf = (size: number): number => (size < 128 ? 1 : Math.ceil((32 - Math.clz32(size)) / 7));

/**
 * If a size takes two or more 7-bit groups and all their bits are set, older servers such as Redis 7.0 write an extra
 * leading zero group. Current servers do not, and neither kind reads the other's form. This file reads both forms, and
 * writes the current one.
 */
const isPadded = (size: number): boolean => size > 127 && size === 2 ** (7 * groupsOf(size)) - 1;

export class ListpackReader implements Elements {
  readonly #bytes: Uint8Array;
  #at = HEADER_BYTES;

  constructor(bytes: Uint8Array) {
    if (bytes.length <= HEADER_BYTES || u32At(bytes, 0) !== bytes.length || bytes[bytes.length - 1] !== END)
      invalid("a listpack has a wrong size");
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length - 1;
  }

  next(): Uint8Array {
    const element = this.element();
    return typeof element === "object" ? element : digitsOf(element);
  }

  integer(): Integer {
    const element = this.element();
    return typeof element === "object" ? invalid("a listpack has a string in place of a number") : element;
  }

  /** Works like `next`, but does not turn an integer into its digits. */
  element(): Uint8Array | Integer {
    const bytes = this.#bytes;
    const at = this.#at;
    const first = bytes[at] as number;
    const second = bytes[at + 1] ?? 0;
    if (first < 0x80) return this.#pass(1, first);
    if (first < 0xc0) return this.#string(1, first & 0x3f);
    if (first < 0xe0) return this.#pass(2, ((((first & 0x1f) << 8) | second) << 19) >> 19);
    if (first < STRING_32) return this.#string(2, ((first & 0x0f) << 8) | second);
    if (first === STRING_32) return this.#string(5, u32At(bytes, at + 1));
    const size = INTEGER_SIZES[first - STRING_32 - 1] ?? invalid("a listpack lacks an element");
    return this.#pass(1 + size, signedAt(bytes, at + 1, size));
  }

  #string(headerBytes: number, length: number): Uint8Array {
    const from = this.#at + headerBytes;
    return this.#pass(headerBytes + length, this.#bytes.subarray(from, from + length));
  }

  /** Moves past an element of this size, and returns its value. */
  #pass<T>(size: number, value: T): T {
    const end = this.#at + size;
    this.#at = end + groupsOf(size) + (isPadded(size) && this.#bytes[end] === 0 ? 1 : 0);
    return this.#at < this.#bytes.length ? value : invalid("an element is longer than its listpack");
  }
}

export class ListpackWriter {
  readonly #out = new ByteWriter(1024);
  #count = 0;

  constructor() {
    this.#out.skip(HEADER_BYTES);
  }

  string(bytes: Uint8Array): void {
    const out = this.#out;
    const from = out.length;
    if (bytes.length < 0x40) out.u8(0x80 | bytes.length);
    else if (bytes.length < 0x1000) {
      out.u8(0xe0 | (bytes.length >>> 8));
      out.u8(bytes.length);
    } else {
      out.u8(STRING_32);
      out.u32(bytes.length);
    }
    out.bytes(bytes);
    this.#endElement(from);
  }

  /** Writes a signed integer of up to 64 bits. */
  integer(value: Integer): void {
    const out = this.#out;
    const from = out.length;
    if (value >= 0 && value < 0x80) out.u8(Number(value));
    else if (value >= -(2 ** 31) && value < 2 ** 31) {
      out.u8(INT_32);
      out.u32(Number(value));
    } else {
      out.u8(INT_64);
      out.u32(Number(BigInt.asUintN(32, BigInt(value))));
      out.u32(Number(BigInt(value) >> 32n));
    }
    this.#endElement(from);
  }

  #endElement(from: number): void {
    const size = this.#out.length - from;
    const groups = groupsOf(size);
    for (let group = groups - 1; group >= 0; group -= 1)
      this.#out.u8(((size >>> (7 * group)) & 0x7f) | (group === groups - 1 ? 0 : 0x80));
    this.#count += 1;
  }

  finish(): Uint8Array {
    const out = this.#out;
    out.u8(END);
    out.patchU32(0, out.length);
    out.patchU16(4, Math.min(this.#count, COUNT_MAX));
    return out.view();
  }
}
