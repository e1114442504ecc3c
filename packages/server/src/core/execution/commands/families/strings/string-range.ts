import { appended, EMPTY_BYTES, type Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { emits } from "../../machinery/events/rules.ts";
import { NO_SCAN_OR_COPY, READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { err, NOT_AN_INTEGER, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { bulk, integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { mustUsePages, readRange, stringLength, writeRange } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import {
  CHECK_VALUE,
  checksWithLimit,
  growsTooLong,
  isStringOrMissing,
  putString,
  putWritablePayload,
  stringBytesMaxAt,
  writablePayload,
} from "./string-row.ts";

const OFFSET_OUT_OF_RANGE = err("offset is out of range");
const EMPTY = bulk(EMPTY_BYTES);

function checkRange(args: readonly Uint8Array[]): Reply | undefined {
  const valid = parseInt64(args[1] as Uint8Array) !== undefined && parseInt64(args[2] as Uint8Array) !== undefined;
  return valid ? undefined : NOT_AN_INTEGER;
}

/** Returns true if both offsets are negative and the first is after the last. Such a range is empty at any length. */
export const isInverted = (first: bigint, last: bigint): boolean => first < 0n && last < 0n && first > last;

/** Resolves an inclusive range as Redis does: negative offsets count from the end. Returns undefined if it is empty. */
export function rangeWithin(length: number, first: bigint, last: bigint): { from: number; to: number } | undefined {
  // Rounding is harmless, because an offset that a double rounds is far outside any string.
  let from = Number(first);
  let to = Number(last);
  if (from < 0) from = Math.max(0, length + from);
  if (to < 0) to = Math.max(0, length + to);
  if (to >= length) to = length - 1;
  return from > to ? undefined : { from, to };
}

function getRange(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const row = orAbort(context.get(slot, args[0] as Uint8Array));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const first = parseInt64(args[1] as Uint8Array);
  const last = parseInt64(args[2] as Uint8Array);
  if (first === undefined || last === undefined) return NOT_AN_INTEGER;
  if (row === null || isInverted(first, last)) return EMPTY;
  const range = rangeWithin(stringLength(row), first, last);
  if (range === undefined) return EMPTY;
  return bulk(orAbort(readRange(context, slot, args[0] as Uint8Array, row, range.from, range.to + 1)));
}

function setRange(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key, true));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const length = stringLength(row);
  const offset = Number(parseInt64(args[1] as Uint8Array));
  const part = args[2] as Uint8Array;
  if (part.length === 0) return integer(length);
  const after = Math.max(length, offset + part.length);
  if (mustUsePages(context, row, after))
    return writeRange(context, slot, key, row, offset, part) ? integer(after) : abortCommand();
  const payload = writablePayload(context, row, after);
  payload.set(part, offset);
  putWritablePayload(context, slot, key, row, payload);
  return integer(after);
}

function append(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key, true));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const part = args[1] as Uint8Array;
  const length = stringLength(row);
  const after = length + part.length;
  const refusal = growsTooLong(after, stringBytesMaxAt(context.level));
  if (refusal !== undefined) return refusal;
  if (row === null) putString(context, slot, key, part, 0);
  else if (!mustUsePages(context, row, after))
    putString(context, slot, key, appended(row.payload, part), row.expiresAtMs);
  else if (!writeRange(context, slot, key, row, length, part)) abortCommand();
  return integer(after);
}

function strlen(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const metadata = orAbort(context.metadata(slot, key));
  if (metadata === null) return ZERO;
  if (metadata.kind === RowKind.string) return integer(metadata.payload.length);
  if (!isStringOrMissing(metadata)) return WRONG_TYPE;
  const row = context.get(slot, key);
  return row === undefined ? abortCommand() : integer(stringLength(row));
}

function checkSetRange(args: readonly Uint8Array[], bytesMax: number): Reply | undefined {
  const offset = parseInt64(args[1] as Uint8Array);
  if (offset === undefined) return NOT_AN_INTEGER;
  if (offset < 0n) return OFFSET_OUT_OF_RANGE;
  const { length } = args[2] as Uint8Array;
  // Writing nothing is valid at any offset.
  return length === 0 ? undefined : growsTooLong(Number(offset) + length, bytesMax);
}

/** Commands on parts of a string. A write replaces a short string's row, and changes only the pages of a long one. */
export const stringRangeCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "append",
    syntax: "APPEND key value",
    summary: "Appends to a string, creating the key if needed, and returns the new length.",
    since: "2.0.0",
    complexity: "O(N) for N bytes written",
    duration: "short",
    opcode: 14,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("append"),
    ...CHECK_VALUE,
    run: append,
  },
  {
    name: "strlen",
    syntax: "STRLEN key",
    summary: "Returns the length of a string in bytes, or 0 if the key does not exist.",
    since: "2.2.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 15,
    level: 1,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    cost: READS_NO_VALUE,
    run: strlen,
  },
  {
    name: "getrange",
    syntax: "GETRANGE key start end",
    summary: "Returns the bytes between two inclusive offsets. Negative offsets count from the end.",
    since: "2.4.0",
    complexity: "O(N) for N bytes returned",
    duration: "long",
    opcode: 16,
    level: 1,
    arity: 4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk"],
    cost: NO_SCAN_OR_COPY,
    check: checkRange,
    run: getRange,
  },
  {
    name: "substr",
    syntax: "SUBSTR key start end",
    summary: "Works like GETRANGE.",
    since: "1.0.0",
    complexity: "O(N) for N bytes returned",
    duration: "long",
    opcode: 17,
    level: 1,
    arity: 4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk"],
    cost: NO_SCAN_OR_COPY,
    check: checkRange,
    run: getRange,
  },
  {
    name: "setrange",
    syntax: "SETRANGE key offset value",
    summary: "Overwrites part of a string, padding it with zero bytes if needed, and returns the new length.",
    since: "2.2.0",
    complexity: "O(N) for N bytes written",
    duration: "short",
    opcode: 18,
    level: 1,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["integer"],
    events: emits("setrange"),
    cost: { growth: (args) => ((args[2] as Uint8Array).length === 0 ? 0 : Number(parseInt64(args[1] as Uint8Array))) },
    ...checksWithLimit(checkSetRange),
    run: setRange,
  },
]);
