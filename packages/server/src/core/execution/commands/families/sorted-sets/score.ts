import { EMPTY_BYTES, latin1, putU32BigEndian } from "../../../../base/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";

const NOT_A_FLOAT = err("value is not a valid float");
const NOT_A_RANGE = err("min or max is not a float");
const NOT_A_STRING_RANGE = err("min or max not valid string range item");
const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
const INFINITE = /^([+-]?)inf(?:inity)?$/i;
/** The maximum length of a score argument. More digits could not add precision. */
const TEXT_BYTES_MAX = 512;
export const SCORE_KEY_BYTES = 8;

/** A double represents every power of ten up to this exponent exactly. */
const SHORT_BYTES_MAX = 22;
const MINUS = 0x2d;
const DOT = 0x2e;

/**
 * Parses a decimal number whose digits form a safe integer, which most scores are. One division of two exact numbers
 * is rounded correctly (Clinger's fast path). Returns NaN for any other input.
 */
function shortScore(bytes: Uint8Array): number {
  const from = bytes[0] === MINUS ? 1 : 0;
  if (bytes.length === from || bytes.length > SHORT_BYTES_MAX) return Number.NaN;
  let digits = 0;
  let divisor = 0;
  for (let at = from; at < bytes.length; at += 1) {
    const digit = (bytes[at] as number) - 0x30;
    if (digit >= 0 && digit <= 9) {
      digits = digits * 10 + digit;
      divisor *= 10;
    } else if (bytes[at] === DOT && divisor === 0 && at > from) divisor = 1;
    else return Number.NaN;
  }
  if (digits > Number.MAX_SAFE_INTEGER) return Number.NaN;
  const size = divisor === 0 ? digits : digits / divisor;
  return from === 0 ? size : -size;
}

/** Parses a score. Returns NaN if the input is invalid. */
export function scoreIn(bytes: Uint8Array): number {
  const short = shortScore(bytes);
  if (!Number.isNaN(short)) return short;
  if (bytes.length > TEXT_BYTES_MAX) return Number.NaN;
  const text = latin1(bytes);
  const infinite = INFINITE.exec(text);
  if (infinite !== null) return infinite[1] === "-" ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  const score = NUMBER.test(text) ? Number(text) : Number.NaN;
  return Number.isFinite(score) ? score : Number.NaN;
}

export function parseScore(bytes: Uint8Array, failure: Reply = NOT_A_FLOAT): number {
  const score = scoreIn(bytes);
  if (Number.isNaN(score)) throw new ReplyError(failure);
  return score;
}

const view = new DataView(new ArrayBuffer(SCORE_KEY_BYTES));

/** Encodes a score into `key` as eight bytes that sort in the order of the scores. */
export function scoreKey(score: number, key: Uint8Array = new Uint8Array(SCORE_KEY_BYTES)): Uint8Array {
  // Normalize -0 to 0.
  view.setFloat64(0, score === 0 ? 0 : score);
  const high = view.getInt32(0);
  const low = view.getInt32(4);
  putU32BigEndian(key, 0, high < 0 ? ~high : high ^ 0x8000_0000);
  putU32BigEndian(key, 4, high < 0 ? ~low : low);
  return key;
}

export const scoreOfKey = (key: Uint8Array): number => scoreAt(key, 0);

/** Decodes the score key at an offset of a page. */
export function scoreAt(page: Uint8Array, at: number): number {
  const high = wordAt(page, at);
  const low = wordAt(page, at + 4);
  const isNegative = high >= 0;
  view.setInt32(0, isNegative ? ~high : high ^ 0x8000_0000);
  view.setInt32(4, isNegative ? ~low : low);
  return view.getFloat64(0);
}

const wordAt = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) << 24) |
  ((bytes[at + 1] as number) << 16) |
  ((bytes[at + 2] as number) << 8) |
  (bytes[at + 3] as number);

/** Changes `key` in place to its successor. */
export function increment(key: Uint8Array): void {
  for (let i = key.length - 1; i >= 0; i -= 1) {
    const byte = ((key[i] as number) + 1) & 0xff;
    key[i] = byte;
    if (byte !== 0) return;
  }
}

/** One bound of a score range. */
export interface ScoreBound {
  readonly score: number;
  readonly inclusive: boolean;
}

const OPEN = 0x28;
const CLOSED = 0x5b;

export function parseScoreBound(bytes: Uint8Array): ScoreBound {
  const isOpen = bytes[0] === OPEN;
  return { score: parseScore(isOpen ? bytes.subarray(1) : bytes, NOT_A_RANGE), inclusive: !isOpen };
}

/** One bound of a lexicographical range. `least` is `-`, and `most` is `+`. */
export type MemberBound = "least" | "most" | { readonly member: Uint8Array; readonly inclusive: boolean };

export function parseMemberBound(bytes: Uint8Array): MemberBound {
  if (bytes.length === 1 && bytes[0] === 0x2d) return "least";
  if (bytes.length === 1 && bytes[0] === 0x2b) return "most";
  if (bytes[0] !== OPEN && bytes[0] !== CLOSED) throw new ReplyError(NOT_A_STRING_RANGE);
  return { member: bytes.length === 1 ? EMPTY_BYTES : bytes.subarray(1), inclusive: bytes[0] === CLOSED };
}
