import { LCS_CELL_WORK_BYTES, LEVEL_2_VALUE_BYTES_MAX } from "../../../../base/index.ts";
import { type CommandSpec, type KeyPositions, NO_KEYS, ONE_KEY } from "../../types.ts";
import { bytesSetBy, parseBitOffset } from "../arguments/bit-operations.ts";
import { parseInt64 } from "../arguments/integer-text.ts";
import { word } from "../arguments/keywords.ts";

/**
 * The cost model of format level 1. It decides which commands of a level-1 entry are rejected, so changing it would
 * make replicas diverge. It is a fixed copy: the estimates that may be tuned are in the commands' declarations.
 */
export interface Costs {
  /** The keys whose values the command reads. The default is all keys. The other keys need only their metadata. */
  readonly values?: KeyPositions | ((args: readonly Uint8Array[]) => KeyPositions);
  /**
   * The bytes scanned or copied, given the lengths of those values and excluding the arguments and `growth`. By
   * default, a read costs the sum of the lengths, and a write twice that.
   */
  readonly work?: (lengths: readonly number[]) => number;
  /**
   * How many bytes the value may have beyond those in the arguments, which `check` has accepted. For example, a short
   * SETRANGE can create a value of the maximum size. These bytes are charged as if they had been sent.
   */
  readonly growth?: (args: readonly Uint8Array[]) => number;
}

/** The `work` of a command that returns a view of a value, or a small part of it, without scanning it. */
export const NO_WORK = (): number => 0;

const NO_VALUES: Costs = { values: NO_KEYS };
const VIEW: Costs = { work: NO_WORK };
const FIRST_VALUE: Costs = { values: ONE_KEY };
const ALL_VALUES: Costs = {};

const LCS_CELL_BYTES = 4;
const lcsCells = (left: number, right: number): number => (left + 1) * (right + 1);

/** The costs by opcode. A command that is not listed reads the values of all its keys. */
const TABLE: Readonly<Record<number, Costs>> = {
  1: VIEW, // GET
  2: { values: (args) => (hasGetOption(args) ? ONE_KEY : NO_KEYS) }, // SET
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
    // LCS. If its table would be too large, the command fails without doing any work.
    work([left = 0, right = 0]) {
      const cells = lcsCells(left, right);
      return cells * LCS_CELL_BYTES > LEVEL_2_VALUE_BYTES_MAX ? 0 : cells * LCS_CELL_WORK_BYTES;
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

/** Returns true if SET has the option GET. */
function hasGetOption(args: readonly Uint8Array[]): boolean {
  for (let at = 2; at < args.length; at += 1) {
    const option = args[at] as Uint8Array;
    // The length check avoids allocating a string for the common options EX and PX.
    if (option.length === 3 && word(option) === "get") return true;
  }
  return false;
}

export const costsOf = ({ opcode }: CommandSpec): Costs => TABLE[opcode] ?? ALL_VALUES;

/** Returns the `growth` of a command that is not a transaction. */
export const growthAlone = (spec: CommandSpec, args: readonly Uint8Array[]): number =>
  costsOf(spec).growth?.(args) ?? 0;
