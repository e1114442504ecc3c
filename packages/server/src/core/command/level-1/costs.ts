import { LCS_CELL_WORK_BYTES, VALUE_BYTES_MAX } from "../../base/index.ts";
import { bytesSetBy } from "../bitfield.ts";
import { parseBitOffset } from "../bitmap.ts";
import { parseInt64 } from "../integer-text.ts";
import { type CommandSpec, type KeyPositions, NO_KEYS, ONE_KEY } from "../types.ts";
import { word } from "../words.ts";

/**
 * What a command costs in the measures of level 1. They decide which commands of an entry are refused, so the table must
 * stay as it is for as long as entries of level 1 are read: a change would make replicas differ.
 */
export interface Costs {
  /** The keys whose values are looked at; not given: all. Of the others a head is enough. */
  readonly values?: KeyPositions | ((args: readonly Uint8Array[]) => KeyPositions);
  /**
   * Bytes that it looks at or copies (or what takes as long), from the lengths of the values that it looks at. Not given:
   * all of them, and if it writes as much again. Arguments and `growth` come on top.
   */
  readonly work?: (lengths: readonly number[]) => number;
  /**
   * Bytes that a row may have beyond those of the arguments, which the command's `check` has accepted: a few bytes of
   * SETRANGE can ask for a value of the largest size. They count as if they had been sent.
   */
  readonly growth?: (args: readonly Uint8Array[]) => number;
}

/** `Costs.work` of those that answer with a part of a value, or a view of it, and so do not walk over it. */
export const NO_WORK = (): number => 0;

const NO_VALUES: Costs = { values: NO_KEYS };
const VIEW: Costs = { work: NO_WORK };
const FIRST_VALUE: Costs = { values: ONE_KEY };
const ALL_VALUES: Costs = {};

const LCS_CELL_BYTES = 4;
const lcsCells = (left: number, right: number): number => (left + 1) * (right + 1);

/** By opcode. Those that are not named look at the values of all their keys. */
const TABLE: Readonly<Record<number, Costs>> = {
  1: VIEW, // GET
  2: { values: (args) => (answersOldValue(args) ? ONE_KEY : NO_KEYS) }, // SET
  3: NO_VALUES, // DEL
  4: NO_VALUES, // EXISTS
  5: NO_VALUES, // SETNX
  6: NO_VALUES, // SETEX
  7: NO_VALUES, // PSETEX
  11: VIEW, // MGET
  12: NO_VALUES, // MSET
  13: NO_VALUES, // MSETNX
  15: NO_VALUES, // STRLEN
  16: VIEW, // GETRANGE
  17: VIEW, // SUBSTR
  18: { growth: (args) => ((args[2] as Uint8Array).length === 0 ? 0 : Number(parseInt64(args[1] as Uint8Array))) }, // SETRANGE
  19: {
    // LCS. Where the table would be too large nothing is done, but the values may turn out shorter.
    work([left = 0, right = 0]) {
      const cells = lcsCells(left, right);
      return cells * LCS_CELL_BYTES > VALUE_BYTES_MAX ? 0 : cells * LCS_CELL_WORK_BYTES;
    },
  },
  25: { growth: (args) => (parseBitOffset(args[1] as Uint8Array) ?? 0) >> 3 }, // SETBIT
  26: VIEW, // GETBIT
  29: { values: { first: 3, last: -1, step: 1 } }, // BITOP
  30: { growth: bytesSetBy }, // BITFIELD
  31: VIEW, // BITFIELD_RO
  68: NO_VALUES, // TTL
  69: NO_VALUES, // PTTL
  70: NO_VALUES, // EXPIRETIME
  71: NO_VALUES, // PEXPIRETIME
  73: NO_VALUES, // UNLINK
  74: NO_VALUES, // TOUCH
  75: NO_VALUES, // TYPE
  76: FIRST_VALUE, // RENAME
  77: FIRST_VALUE, // RENAMENX
  78: FIRST_VALUE, // COPY
  80: NO_VALUES, // MEMORY USAGE
  203: NO_VALUES, // WATCH
};

/** Whether SET has its option GET. */
function answersOldValue(args: readonly Uint8Array[]): boolean {
  for (let at = 2; at < args.length; at += 1) {
    const option = args[at] as Uint8Array;
    // Most SETs have one of EX and PX, which need no text to be told from it.
    if (option.length === 3 && word(option) === "get") return true;
  }
  return false;
}

export const costsOf = ({ opcode }: CommandSpec): Costs => TABLE[opcode] ?? ALL_VALUES;

/** `Costs.growth` of a command that is no transaction. */
export const growthAlone = (spec: CommandSpec, args: readonly Uint8Array[]): number =>
  costsOf(spec).growth?.(args) ?? 0;
