import { latin1Bytes, type Slot } from "../../../../base/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import {
  addDecimals,
  decimalText,
  parseDecimal,
  rangeAt,
  TEXT_BYTES_MAX,
  ZERO,
} from "../../machinery/arguments/decimal.ts";
import {
  INT64_MIN,
  isInt64,
  parseAnyInteger,
  parseInt64,
  parseShortInteger,
  toNumberIfSafe,
} from "../../machinery/arguments/integer-text.ts";
import { emits } from "../../machinery/events/rules.ts";
import { err, NOT_AN_INTEGER, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { bulk } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { readRange, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE_KEY, type Reply } from "../../types.ts";
import { isStringOrMissing, putString } from "./string-row.ts";

const WOULD_OVERFLOW = err("increment or decrement would overflow");
const DECREMENT_WOULD_OVERFLOW = err("decrement would overflow");
const NOT_A_FLOAT = err("value is not a valid float");
const NOT_FINITE = err("increment would produce NaN or Infinity");

/** Returns enough of a string to parse it as a number, or undefined if pages are not in memory. */
function numberText(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
): Uint8Array | null | undefined {
  if (row === null) return null;
  if (row.kind === RowKind.string) return row.payload;
  // One byte more than the longest number shows that the string is not a number.
  return readRange(context, slot, key, row, 0, Math.min(stringLength(row), TEXT_BYTES_MAX + 1));
}

/** Adds to a counter and keeps its TTL. A missing key counts as 0. */
function add(context: CommandContext, slot: Slot, keyBytes: Uint8Array, by: number | bigint): Reply {
  const key = keyBytes;
  const row = orAbort(context.get(slot, key));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const text = orAbort(numberText(context, slot, key, row));
  const expiresAtMs = row === null ? 0 : row.expiresAtMs;
  const before = text === null ? 0 : parseShortInteger(text);
  if (typeof by === "number" && !Number.isNaN(before)) {
    // Both operands have at most 15 digits, so their sum is exact.
    const sum = before + by;
    putString(context, slot, key, latin1Bytes(String(sum)), expiresAtMs);
    return { type: "integer", value: sum };
  }
  const large = text === null ? 0n : parseInt64(text);
  if (large === undefined) return NOT_AN_INTEGER;
  const sum = large + BigInt(by);
  if (!isInt64(sum)) return WOULD_OVERFLOW;
  putString(context, slot, key, latin1Bytes(String(sum)), expiresAtMs);
  return { type: "integer", value: toNumberIfSafe(sum) };
}

function addFloat(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const text = orAbort(numberText(context, slot, key, row));
  const range = rangeAt(context.level);
  const before = text === null ? ZERO : parseDecimal(text, range);
  const by = parseDecimal(args[1] as Uint8Array, range);
  if (before === undefined || by === undefined) return NOT_A_FLOAT;
  if (before === "infinite" || by === "infinite") return NOT_FINITE;
  const sum = decimalText(addDecimals(before, by), range);
  if (sum === undefined) return NOT_FINITE;
  const payload = latin1Bytes(sum);
  putString(context, slot, key, payload, row === null ? 0 : row.expiresAtMs);
  return bulk(payload);
}

/** Commands on strings that hold numbers. */
export const counterCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "incr",
    syntax: "INCR key",
    summary: "Adds 1 to a 64-bit integer and returns the result.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 20,
    level: 1,
    arity: 2,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: emits("incrby"),
    run: (context, slot, args) => add(context, slot, args[0] as Uint8Array, 1),
  },
  {
    name: "decr",
    syntax: "DECR key",
    summary: "Subtracts 1 from a 64-bit integer and returns the result.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 21,
    level: 1,
    arity: 2,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: emits("incrby"),
    run: (context, slot, args) => add(context, slot, args[0] as Uint8Array, -1),
  },
  {
    name: "incrby",
    syntax: "INCRBY key increment",
    summary: "Adds a number to a 64-bit integer and returns the result.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 22,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: emits("incrby"),
    check: (args) => (parseAnyInteger(args[1] as Uint8Array) === undefined ? NOT_AN_INTEGER : undefined),
    run(context, slot, args) {
      const by = parseAnyInteger(args[1] as Uint8Array);
      return by === undefined ? NOT_AN_INTEGER : add(context, slot, args[0] as Uint8Array, by);
    },
  },
  {
    name: "decrby",
    syntax: "DECRBY key decrement",
    summary: "Subtracts a number from a 64-bit integer and returns the result.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 23,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: emits("incrby"),
    check(args) {
      const by = parseAnyInteger(args[1] as Uint8Array);
      if (by === undefined) return NOT_AN_INTEGER;
      // The negation of the smallest 64-bit integer overflows.
      return by === INT64_MIN ? DECREMENT_WOULD_OVERFLOW : undefined;
    },
    run(context, slot, args) {
      const by = parseAnyInteger(args[1] as Uint8Array);
      return by === undefined ? NOT_AN_INTEGER : add(context, slot, args[0] as Uint8Array, -by);
    },
  },
  {
    name: "incrbyfloat",
    syntax: "INCRBYFLOAT key increment",
    summary: "Adds to a decimal number with exact arithmetic and returns the result, with at most 17 decimal places.",
    since: "2.6.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 24,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["bulk"],
    events: emits("incrbyfloat"),
    check: (args) => (parseDecimal(args[1] as Uint8Array) === undefined ? NOT_A_FLOAT : undefined),
    run: addFloat,
  },
]);
