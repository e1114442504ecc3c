import { Prefix, Type, Version } from "./format.ts";
import { RdbOutput } from "./output.ts";
import { appendTrailer } from "./payload.ts";

/* Payloads of DUMP for collections in the plain encodings: a count, followed by the elements one by one. */

const SCORE_BYTES = 8;
/** The length of -2147483648, the longest string that is stored as an integer. */
const INTEGER_DIGITS_MAX = 11;

/**
 * Builds one payload after another in a reused buffer. Unlike `encodeValue` it compresses nothing, because that takes
 * longer than sending the bytes.
 */
export class PlainPayloadWriter {
  readonly #out: RdbOutput = new RdbOutput();

  /** The caller then writes `count` members, fields with their values, or members with their scores. */
  begin(type: "hash" | "list" | "set" | "zset", count: number): void {
    this.#out.reset();
    this.#out.u8(Type[type]);
    this.#out.count(count);
  }

  string(bytes: Uint8Array): void {
    this.#out.count(bytes.length);
    this.#out.bytes(bytes);
  }

  score(score: number): void {
    this.#out.f64(score);
  }

  /** The result is valid until the next `begin`. */
  end(): Uint8Array {
    return appendTrailer(this.#out, Version.redis5);
  }
}

export interface PlainSize {
  readonly strings: number;
  /** Their total length after decompression. */
  readonly bytes: number;
}

/**
 * Adds up the lengths in a payload without decoding it. Returns undefined for another encoding or a malformed payload.
 */
export function sizeOfPlainPayload(payload: Uint8Array): PlainSize | undefined {
  const type = payload[0];
  const isString = type === Type.string;
  if (!isString && type !== Type.hash && type !== Type.list && type !== Type.set && type !== Type.zset)
    return undefined;
  let at = 1;
  /** NaN stands for any error, and ends the loop below. */
  const readLength = (): number => {
    const first = payload[at++] ?? Number.NaN;
    if (first < 0x40) return first;
    if (first < 0x80) return (first & 0x3f) * 256 + (payload[at++] ?? Number.NaN);
    let length = first === Prefix.length32 ? 0 : Number.NaN;
    for (let byte = 0; byte < 4; byte += 1) length = length * 256 + (payload[at++] ?? Number.NaN);
    return length;
  };
  const strings = isString ? 1 : readLength() * (type === Type.hash ? 2 : 1);
  let bytes = 0;
  for (let read = 0; read < strings && at < payload.length; read += 1) {
    const prefix = payload[at] as number;
    if (prefix >= Prefix.int8 && prefix <= Prefix.int32) {
      at += 1 + (1 << (prefix - Prefix.int8));
      bytes += INTEGER_DIGITS_MAX;
    } else {
      if (prefix === Prefix.lzf) at += 1;
      const stored = readLength();
      bytes += prefix === Prefix.lzf ? readLength() : stored;
      at += stored;
    }
    if (type === Type.zset) at += SCORE_BYTES;
  }
  return at < payload.length && !Number.isNaN(strings + bytes) ? { strings, bytes } : undefined;
}
