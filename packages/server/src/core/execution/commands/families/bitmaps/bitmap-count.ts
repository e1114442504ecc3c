import type { Slot } from "../../../../base/index.ts";
import { abortCommand, type PagedString } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { kernel } from "../../machinery/kernel/kernel.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { openPaged, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { isInverted, rangeWithin } from "../strings/string-range.ts";
import { isStringOrMissing } from "../strings/string-row.ts";
import { parseBit } from "./bitmap.ts";
import { onesIn } from "./popcount.ts";

const BIT_ARGUMENT = err("The bit argument must be 1 or 0.");
const NO_WORDS = new Int32Array(0);
const NONE: Reply = { type: "integer", value: -1 };

/**
 * Returns the aligned 32-bit words in `bytes[from .. to)`, and the offset of the first. Large strings are scanned by
 * word.
 */
function wordsBetween(
  bytes: Uint8Array,
  from: number,
  to: number,
): { readonly at: number; readonly words: Int32Array } {
  const at = Math.min(to, from + ((4 - ((bytes.byteOffset + from) & 3)) & 3));
  // If there is no whole word, the offset may be unaligned, and an `Int32Array` cannot start there.
  const count = (to - at) >> 2;
  return { at, words: count <= 0 ? NO_WORDS : new Int32Array(bytes.buffer, bytes.byteOffset + at, count) };
}

/** Counts the set bits from bit `from` to bit `to`, inclusive. */
export function countOnes(bytes: Uint8Array, from: number, to: number): number {
  const first = from >> 3;
  const last = to >> 3;
  const before = (bytes[first] as number) & ~(0xff >> (from & 7));
  const after = (bytes[last] as number) & (0x7f >> (to & 7));
  const covered = last - first + 1 === bytes.length ? bytes : bytes.subarray(first, last + 1);
  return kernel().countOnes(covered) - onesIn(before) - onesIn(after);
}

/** Returns the position of the first bit that equals `bit` from `from` to `to`, inclusive, or -1 if there is none. */
export function findBit(bytes: Uint8Array, bit: 0 | 1, from: number, to: number): number {
  const flip = bit === 1 ? 0 : 0xff;
  const first = from >> 3;
  const last = to >> 3;
  const { at: aligned, words } = wordsBetween(bytes, first + 1, last);
  for (let at = first; at <= last; at += 1) {
    if (at === aligned) at += 4 * wordsWithout(bit, words);
    let found = (bytes[at] as number) ^ flip;
    if (at === first) found &= 0xff >> (from & 7);
    if (at === last) found &= 0xff << (7 - (to & 7));
    if (found !== 0) return at * 8 + Math.clz32(found & 0xff) - 24;
  }
  return -1;
}

/** Returns the number of leading words that contain no such bit. */
function wordsWithout(bit: 0 | 1, words: Int32Array): number {
  const without = bit === 1 ? 0 : -1;
  let count = 0;
  // Skips four words at a time until one of them contains the bit.
  for (; count + 4 <= words.length; count += 4) {
    const one = ((words[count] as number) ^ without) | ((words[count + 1] as number) ^ without);
    const other = ((words[count + 2] as number) ^ without) | ((words[count + 3] as number) ^ without);
    if ((one | other) !== 0) break;
  }
  while (count < words.length && words[count] === without) count += 1;
  return count;
}

/** Works like `countOnes`. Returns undefined if pages are not in memory. */
function countInPages(string: PagedString, from: number, to: number): number | undefined {
  const extents = string.extents(from >>> 3, (to >>> 3) + 1);
  if (extents === undefined) return undefined;
  let ones = 0;
  for (const { offset, bytes } of extents)
    ones += countOnes(bytes, Math.max(0, from - offset * 8), Math.min(bytes.length * 8 - 1, to - offset * 8));
  return ones;
}

/**
 * Works like `findBit`. Returns undefined if pages are not in memory. It reads ranges of doubling size, so that both
 * the pages that it reads in vain and its restarts are few.
 */
function findInPages(string: PagedString, bit: 0 | 1, from: number, to: number): number | undefined {
  const end = (to >>> 3) + 1;
  /** The first bit that has not been examined. */
  let next = from;
  for (let start = from >>> 3, size = string.pageBytes; start < end; start += size, size *= 2) {
    const stop = Math.min(end, start + size);
    const extents = string.extents(start, stop);
    if (extents === undefined) return undefined;
    for (const { offset, bytes } of extents) {
      const first = offset * 8;
      // The bits of a hole are zeros.
      if (bit === 0 && first > next) return next;
      const found = findBit(bytes, bit, Math.max(0, from - first), Math.min(bytes.length * 8 - 1, to - first));
      if (found >= 0) return first + found;
      next = first + bytes.length * 8;
    }
    if (bit === 0 && next < stop * 8) return next;
  }
  return -1;
}

interface Range {
  readonly first: bigint;
  readonly last: bigint;
  readonly unitBits: 1 | 8;
}

/**
 * Parses `start [end [BYTE | BIT]]` from index `at`. The default end is the end of the string. `first` selects which
 * error wins, as in Redis: BITPOS checks the unit before the end, and BITCOUNT checks it afterwards.
 */
function rangeOf(args: readonly Uint8Array[], at: number, first: "unit" | "end"): Range | Reply {
  if (args.length > at + 3) return SYNTAX_ERROR;
  const from = at < args.length ? parseInt64(args[at] as Uint8Array) : 0n;
  if (from === undefined) return NOT_AN_INTEGER;
  const unit = args.length === at + 3 ? word(args[at + 2] as Uint8Array) : "byte";
  const known = unit === "byte" || unit === "bit";
  if (!known && first === "unit") return SYNTAX_ERROR;
  const to = at + 1 < args.length ? parseInt64(args[at + 1] as Uint8Array) : -1n;
  if (to === undefined) return NOT_AN_INTEGER;
  return known ? { first: from, last: to, unitBits: unit === "bit" ? 1 : 8 } : SYNTAX_ERROR;
}

/** Converts a range to inclusive bit positions in the string. Returns undefined if the range is empty. */
function bitsWithin(length: number, range: Range): { from: number; to: number } | undefined {
  const { unitBits } = range;
  const within = rangeWithin((length * 8) / unitBits, range.first, range.last);
  return within && { from: within.from * unitBits, to: (within.to + 1) * unitBits - 1 };
}

function count(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const row = orAbort(context.get(slot, args[0] as Uint8Array));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const range = rangeOf(args, 1, "end");
  if ("type" in range) return range;
  if (row === null || isInverted(range.first, range.last)) return ZERO;
  const bits = bitsWithin(stringLength(row), range);
  if (bits === undefined) return ZERO;
  if (row.kind === RowKind.pagedString) {
    return integer(orAbort(countInPages(openPaged(context, slot, args[0] as Uint8Array, row), bits.from, bits.to)));
  }
  if (!context.charge((bits.to - bits.from) >> 3)) abortCommand();
  return integer(countOnes(row.payload, bits.from, bits.to));
}

function checkCount(args: readonly Uint8Array[]): Reply | undefined {
  const range = rangeOf(args, 1, "end");
  return "type" in range ? range : undefined;
}

function find(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const row = orAbort(context.get(slot, args[0] as Uint8Array));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const bit = parseBit(args[1] as Uint8Array);
  const range = rangeOf(args, 2, "unit");
  if (bit === undefined) return BIT_ARGUMENT;
  if ("type" in range) return range;
  // A missing key counts as an endless run of zeros.
  if (row === null) return bit === 1 ? NONE : ZERO;
  const bits = bitsWithin(stringLength(row), range);
  if (bits === undefined) return NONE;
  let found: number | undefined;
  if (row.kind === RowKind.pagedString)
    found = findInPages(openPaged(context, slot, args[0] as Uint8Array, row), bit, bits.from, bits.to);
  else if (context.charge((bits.to - bits.from) >> 3)) found = findBit(row.payload, bit, bits.from, bits.to);
  if (found === undefined) abortCommand();
  // The bits past the end of the string also count as zeros, unless the range has an explicit end.
  if (found < 0 && bit === 0 && args.length < 4) return integer(stringLength(row) * 8);
  return integer(found);
}

function checkFind(args: readonly Uint8Array[]): Reply | undefined {
  const bit = parseInt64(args[1] as Uint8Array);
  if (bit === undefined) return NOT_AN_INTEGER;
  if (bit !== 0n && bit !== 1n) return BIT_ARGUMENT;
  const range = rangeOf(args, 2, "unit");
  return "type" in range ? range : undefined;
}

/** Commands that scan many bits. As in Redis 8, they validate their arguments even if the key is missing. */
export const bitmapCountCommands: readonly CommandSpec[] = defineCommands("bitmap", [
  {
    name: "bitcount",
    syntax: "BITCOUNT key [start [end [BYTE | BIT]]]",
    summary: "Counts the set bits in a string, or in a range of its bytes or bits.",
    since: "2.6.0",
    complexity: "O(N) for a string of N bytes",
    duration: "long",
    opcode: 27,
    level: 1,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    check: (args, rules) => (args.length === 2 && !rules.allowsBitcountWithoutEnd ? SYNTAX_ERROR : checkCount(args)),
    run: count,
  },
  {
    name: "bitpos",
    syntax: "BITPOS key bit [start [end [BYTE | BIT]]]",
    summary: "Returns the position of the first bit with the given value, or -1 if there is none.",
    since: "2.8.7",
    complexity: "O(N) for a string of N bytes",
    duration: "long",
    opcode: 28,
    level: 1,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    check: checkFind,
    run: find,
  },
]);
