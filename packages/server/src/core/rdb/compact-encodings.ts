import { u32At } from "../base/index.ts";
import { invalid } from "./format.ts";
import { digitsOf, signedAt, u32BigEndianAt } from "./integers.ts";
import type { Elements } from "./listpack.ts";

/* The compact encodings that are read and never written: ziplists, zipmaps and sets of integers. */

const END = 0xff;
/** This byte in place of a length announces a length of four bytes. */
const WIDE_LENGTH = 0xfe;

/** A cursor in bytes that end with `END`. */
abstract class TerminatedReader implements Elements {
  protected readonly bytes: Uint8Array;
  #at: number;

  protected constructor(bytes: Uint8Array, headerBytes: number) {
    if (bytes.length <= headerBytes || bytes[bytes.length - 1] !== END) invalid("a ziplist or zipmap has no end");
    this.bytes = bytes;
    this.#at = headerBytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.bytes.length - 1;
  }

  abstract next(): Uint8Array;

  /** Returns the offset of the skipped bytes. */
  protected skip(count: number): number {
    this.#at += count;
    return this.#at < this.bytes.length ? this.#at - count : invalid("an element is longer than its ziplist or zipmap");
  }

  protected byte(): number {
    return this.bytes[this.skip(1)] as number;
  }

  protected take(count: number): Uint8Array {
    const from = this.skip(count);
    return this.bytes.subarray(from, from + count);
  }

  protected length(): number {
    const first = this.byte();
    if (first === END) invalid("a ziplist or zipmap ends too early");
    return first === WIDE_LENGTH ? u32At(this.bytes, this.skip(4)) : first;
  }
}

const ZIPLIST_INTEGER_SIZES: ReadonlyMap<number, number> = new Map([
  [0xfe, 1],
  [0xc0, 2],
  [0xf0, 3],
  [0xd0, 4],
  [0xe0, 8],
]);

/** The predecessor of the listpack, until Redis 6. Each element begins with the size of the previous one. */
export class ZiplistReader extends TerminatedReader {
  constructor(bytes: Uint8Array) {
    super(bytes, 10);
    if (u32At(bytes, 0) !== bytes.length) invalid("a ziplist has a wrong size");
  }

  next(): Uint8Array {
    this.length();
    const first = this.byte();
    if (first < 0x40) return this.take(first);
    if (first < 0x80) return this.take(((first & 0x3f) << 8) | this.byte());
    if (first < 0xc0) return this.take(u32BigEndianAt(this.bytes, this.skip(4)));
    if (first > 0xf0 && first < 0xfe) return digitsOf(first - 0xf1);
    const size = ZIPLIST_INTEGER_SIZES.get(first) ?? invalid("an element of a ziplist has an unknown encoding");
    return digitsOf(signedAt(this.bytes, this.skip(size), size));
  }
}

/** The small hashes of Redis 2.4 and older. A value may be followed by unused bytes. */
export class ZipmapReader extends TerminatedReader {
  #isAtValue = false;

  constructor(bytes: Uint8Array) {
    super(bytes, 1);
  }

  next(): Uint8Array {
    const length = this.length();
    const unused = this.#isAtValue ? this.byte() : 0;
    const element = this.take(length);
    this.skip(unused);
    this.#isAtValue = !this.#isAtValue;
    return element;
  }
}

/** u32 size of each integer, u32 count, and the integers. */
export class IntsetReader implements Elements {
  readonly #bytes: Uint8Array;
  readonly #size: number;
  #at = 8;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#size = u32At(bytes, 0);
    if (![2, 4, 8].includes(this.#size) || bytes.length !== 8 + this.#size * u32At(bytes, 4))
      invalid("a set of integers has a wrong size");
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  next(): Uint8Array {
    this.#at += this.#size;
    return digitsOf(signedAt(this.#bytes, this.#at - this.#size, this.#size));
  }
}
