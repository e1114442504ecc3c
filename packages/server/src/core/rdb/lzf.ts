import { copyPart, smallBytes } from "../base/index.ts";
import { invalid } from "./format.ts";

/*
 * LZF data is a series of tokens. A first byte below 32 is followed by that many literal bytes plus one. Any other
 * token repeats earlier output: 3 bits of length (7 means that a byte of length follows) and 13 bits of distance.
 */

const LITERALS_MAX = 32;
const MATCH_MIN = 3;
export const MATCH_MAX = 264;
/** The longest distance of a match. */
export const WINDOW_BYTES = 8192;
/** The longest match takes three bytes. */
export const LZF_RATIO_MAX: number = MATCH_MAX / 3;

/** Decompresses into one buffer, from input that may arrive in parts. */
export class LzfDecoder {
  readonly output: Uint8Array;
  /** The number of bytes in `output`. */
  length = 0;

  constructor(output: Uint8Array) {
    this.output = output;
  }

  /**
   * Decodes the whole tokens in the range [from, to) until the output has at least `lengthWanted` bytes. Returns the
   * offset of the first token that it has not decoded.
   */
  decode(input: Uint8Array, from: number, to: number, lengthWanted: number): number {
    const { output } = this;
    let { length } = this;
    let at = from;
    while (at < to && length < lengthWanted) {
      const first = input[at] as number;
      const isLiteral = first < LITERALS_MAX;
      const isLong = first >= 0xe0;
      const end = at + (isLiteral ? first + 2 : isLong ? 3 : 2);
      if (end > to) break;
      const count = isLiteral ? first + 1 : (first >>> 5) + 2 + (isLong ? (input[at + 1] as number) : 0);
      if (length + count > output.length) invalid("a compressed string is longer than it says");
      if (isLiteral) for (let i = 0; i < count; i += 1) output[length + i] = input[at + 1 + i] as number;
      else {
        const distance = ((first & 0x1f) << 8) + (input[end - 1] as number) + 1;
        if (distance > length) invalid("a compressed string refers to bytes before its start");
        for (let i = length; i < length + count; i += 1) output[i] = output[i - distance] as number;
      }
      length += count;
      at = end;
    }
    this.length = length;
    return at;
  }
}

const TABLE_BITS_MAX = 14;
/** The last position of each hash of three bytes, plus 1. */
const positions = new Int32Array(1 << TABLE_BITS_MAX);

/** Returns undefined if compression would save less than an eighth. The result depends only on the input. */
export function lzfCompress(input: Uint8Array): Uint8Array | undefined {
  const bits = Math.min(TABLE_BITS_MAX, 32 - Math.clz32(input.length));
  positions.fill(0, 0, 1 << bits);
  const lengthMax = input.length - (input.length >>> 3);
  const output = smallBytes(lengthMax + LITERALS_MAX + 4);
  let length = 0;
  let literalsFrom = 0;
  for (let at = 0; at < input.length && length <= lengthMax; ) {
    const earlier = at + MATCH_MIN <= input.length ? swapPosition(input, at, bits) : -1;
    const count = earlier >= 0 && at - earlier <= WINDOW_BYTES ? matchLength(input, earlier, at) : 0;
    if (count >= MATCH_MIN) {
      length = putMatch(output, putLiterals(output, length, input, literalsFrom, at), at - earlier - 1, count - 2);
      at += count;
    } else {
      at += 1;
      if (at - literalsFrom < LITERALS_MAX && at < input.length) continue;
      length = putLiterals(output, length, input, literalsFrom, at);
    }
    literalsFrom = at;
  }
  return length <= lengthMax ? output.subarray(0, length) : undefined;
}

/** Records the position of three bytes, and returns the previous one with their hash, or -1. */
function swapPosition(input: Uint8Array, at: number, bits: number): number {
  const three = ((input[at] as number) << 16) | ((input[at + 1] as number) << 8) | (input[at + 2] as number);
  const hash = Math.imul(three, 0x9e3779b1) >>> (32 - bits);
  const earlier = (positions[hash] as number) - 1;
  positions[hash] = at + 1;
  return earlier;
}

/** Returns the offset after the token, of which there is none for an empty range. */
function putLiterals(output: Uint8Array, at: number, input: Uint8Array, from: number, to: number): number {
  if (from === to) return at;
  output[at] = to - from - 1;
  copyPart(output, at + 1, input, from, to);
  return at + 1 + to - from;
}

function matchLength(input: Uint8Array, earlier: number, at: number): number {
  const most = Math.min(MATCH_MAX, input.length - at);
  let count = 0;
  while (count < most && input[earlier + count] === input[at + count]) count += 1;
  return count;
}

/** Returns the offset after the token. */
function putMatch(output: Uint8Array, at: number, distanceCode: number, lengthCode: number): number {
  const end = at + (lengthCode >= 7 ? 3 : 2);
  output[at] = (Math.min(lengthCode, 7) << 5) | (distanceCode >>> 8);
  if (lengthCode >= 7) output[at + 1] = lengthCode - 7;
  output[end - 1] = distanceCode;
  return end;
}
