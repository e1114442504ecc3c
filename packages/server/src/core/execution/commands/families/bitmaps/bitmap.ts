import {
  EMPTY_BYTES,
  LEVEL_2_BITOP_BYTES_MAX,
  type Rule,
  type Rules,
  rulesAt,
  type Slot,
  smallCopy,
} from "../../../../base/index.ts";
import { abortCommand, type Extent } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { BIT_OFFSET_OUT_OF_RANGE, parseBitOffset } from "../../machinery/arguments/bit-operations.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { emits, stores } from "../../machinery/events/rules.ts";
import { type BitOperation, kernel } from "../../machinery/kernel/kernel.ts";
import { NO_SCAN_OR_COPY } from "../../machinery/limits/costs.ts";
import { err, SYNTAX_ERROR, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import {
  extentsOf,
  mustUsePages,
  openForUpdate,
  openPaged,
  saveChanges,
  stringLength,
} from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { chargeForMemory, withTemporaryMemory } from "../collections/budget.ts";
import {
  checksWithLimit,
  isStringOrMissing,
  putString,
  putWritablePayload,
  writablePayload,
} from "../strings/string-row.ts";

const NOT_A_BIT = err("bit is not an integer or out of range");
const NOT_OF_ONE = err("BITOP NOT must be called with a single source key.");
const SOURCES_TOO_LONG = err(`the sources of BITOP are more than ${LEVEL_2_BITOP_BYTES_MAX} bytes together`);

const bitAt = (bytes: Uint8Array, offset: number): number => ((bytes[offset >>> 3] ?? 0) >> (7 - (offset & 7))) & 1;

/** Returns undefined unless the text is 0 or 1. */
export function parseBit(text: Uint8Array): 0 | 1 | undefined {
  const value = parseInt64(text);
  return value === 0n ? 0 : value === 1n ? 1 : undefined;
}

function setBit(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key, true));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const offset = parseBitOffset(args[1] as Uint8Array);
  if (offset === undefined) return BIT_OFFSET_OUT_OF_RANGE;
  const bit = parseBit(args[2] as Uint8Array);
  const at = offset >>> 3;
  if (mustUsePages(context, row, at + 1)) return setBitInPage(context, slot, key, row, offset, bit === 1);
  const before = row === null ? EMPTY_BYTES : row.payload;
  const was = bitAt(before, offset);
  // An unchanged string need not be copied.
  if (bit !== was || at >= before.length) {
    const payload = writablePayload(context, row, Math.max(before.length, at + 1));
    payload[at] = withBit(payload[at] as number, offset, bit === 1);
    putWritablePayload(context, slot, key, row, payload);
  }
  return was === 1 ? ONE : ZERO;
}

const withBit = (byte: number, offset: number, isSet: boolean): number =>
  isSet ? byte | (0x80 >> (offset & 7)) : byte & ~(0x80 >> (offset & 7));

function setBitInPage(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  offset: number,
  isSet: boolean,
): Reply {
  const at = offset >>> 3;
  const string = openForUpdate(context, slot, key, row);
  const byte = orAbort(string.read(at, at + 1));
  const wasSet = bitAt(byte, offset & 7) === 1;
  if (isSet !== wasSet || at >= string.length) {
    byte[0] = withBit(byte[0] as number, offset, isSet);
    if (!string.write(at, byte) || !saveChanges(context, slot, key, row, string)) abortCommand();
  }
  return wasSet ? ONE : ZERO;
}

function getBit(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const offset = parseBitOffset(args[1] as Uint8Array);
  if (offset === undefined) return BIT_OFFSET_OUT_OF_RANGE;
  if (row === null) return ZERO;
  if (row.kind === RowKind.string) return bitAt(row.payload, offset) === 1 ? ONE : ZERO;
  const byte = orAbort(openPaged(context, slot, key, row).read(offset >>> 3, (offset >>> 3) + 1));
  return bitAt(byte, offset & 7) === 1 ? ONE : ZERO;
}

/** Combines a string, padded with zeros, into `into`. */
function applyExtents(operation: BitOperation, into: Uint8Array, extents: readonly Extent[]): void {
  let end = 0;
  for (const { offset, bytes } of extents) {
    if (operation === "and") into.fill(0, end, offset);
    kernel().combine(operation, into, offset, bytes);
    end = offset + bytes.length;
  }
  if (operation === "and") into.fill(0, end);
}

type Source = readonly Extent[];

/** An operator of BITOP. `fill` computes the result in `into`, which is zeroed and has the longest source's length. */
interface Combination {
  /** The rule that introduces the operation, unless every format level has it. */
  readonly rule?: Rule;
  readonly sourcesMin: 1 | 2;
  readonly costPerByte: number;
  /** It writes to all bytes of the result, also where no source has stored any. */
  readonly isDense?: boolean;
  fill(into: Uint8Array, first: Source, others: readonly Source[]): void;
}

/** Copies the first source, and combines the others into it. */
function fold(operation: BitOperation, into: Uint8Array, first: Source, others: readonly Source[]): void {
  for (const { offset, bytes } of first) into.set(bytes, offset);
  if (operation === "not") kernel().combine(operation, into, 0, into);
  for (const source of others) applyExtents(operation, into, source);
}

const folding = (operation: BitOperation): Combination => ({
  sourcesMin: 1,
  costPerByte: 1,
  isDense: operation === "and" || operation === "not",
  fill: (into, first, others) => fold(operation, into, first, others),
});

/** Combines the first source into the union of the others. */
const withUnion = (operation: BitOperation): Combination => ({
  rule: "hasBitopSetOperations",
  sourcesMin: 2,
  costPerByte: 1,
  isDense: operation === "and",
  fill(into, first, others) {
    fold("or", into, [], others);
    applyExtents(operation, into, first);
  },
});

/** Keeps the bits that exactly one source has. */
function fillUnique(into: Uint8Array, first: Source, others: readonly Source[]): void {
  const seen = new Uint8Array(into.length);
  for (const { offset, bytes } of [first, ...others].flat()) {
    const unseen = smallCopy(bytes);
    kernel().combine("andNot", unseen, 0, seen.subarray(offset, offset + bytes.length));
    kernel().combine("andNot", into, offset, bytes);
    kernel().combine("or", into, offset, unseen);
    kernel().combine("or", seen, offset, bytes);
  }
}

const COMBINATIONS: ReadonlyMap<string, Combination> = new Map<string, Combination>([
  ["and", folding("and")],
  ["or", folding("or")],
  ["xor", folding("xor")],
  ["not", folding("not")],
  ["diff", { ...folding("andNot"), rule: "hasBitopSetOperations", sourcesMin: 2 }],
  ["diff1", withUnion("andNot")],
  ["andor", withUnion("and")],
  // It makes four passes over each source.
  ["one", { rule: "hasBitopSetOperations", sourcesMin: 1, costPerByte: 4, fill: fillUnique }],
]);

function combinationOf(name: Uint8Array, rules: Rules): Combination | undefined {
  const combination = COMBINATIONS.get(word(name));
  return combination?.rule === undefined || rules[combination.rule] ? combination : undefined;
}

function checkOperation(args: readonly Uint8Array[], rules: Rules): Reply | undefined {
  const combination = combinationOf(args[0] as Uint8Array, rules);
  if (combination === undefined) return SYNTAX_ERROR;
  const [name, sources] = [word(args[0] as Uint8Array), args.length - 2];
  if (sources < combination.sourcesMin)
    return err(`BITOP ${name.toUpperCase()} must be called with at least two source keys.`);
  return name === "not" && sources !== 1 ? NOT_OF_ONE : undefined;
}

/** The unwritten ranges of sparse sources cost nothing to read, but the result and its pages need memory for them. */
function chargeForGaps(context: CommandContext, sources: readonly Source[], length: number): void {
  // Only the largest source counts, because a key that is named twice is charged once.
  const sizes = sources.map((source) => source.reduce((sum, { bytes }) => sum + bytes.length, 0));
  const storedBytes = sizes.reduce((one, other) => Math.max(one, other));
  withTemporaryMemory(context, () => chargeForMemory(context, Math.ceil(1.5 * Math.max(0, length - storedBytes))));
}

function combine(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const combination = combinationOf(args[0] as Uint8Array, rulesAt(context.level));
  if (combination === undefined) return SYNTAX_ERROR;
  const key = args[1] as Uint8Array;
  let isCached = context.metadata(slot, key) !== undefined;
  const rows: (Row | null)[] = [];
  let sum = 0;
  let longest = 0;
  for (let i = 2; i < args.length; i += 1) {
    const row = context.get(slot, args[i] as Uint8Array);
    if (row === undefined) isCached = false;
    // After a missing row, only collect further misses: that row might have decided which error is returned.
    if (row === undefined || !isCached) continue;
    if (!isStringOrMissing(row)) return WRONG_TYPE;
    rows.push(row);
    sum += stringLength(row);
    if (sum > LEVEL_2_BITOP_BYTES_MAX && !rulesAt(context.level).hasLargeStrings) return SOURCES_TOO_LONG;
    longest = Math.max(longest, stringLength(row));
  }
  if (!isCached || !context.charge(sum * combination.costPerByte)) abortCommand();
  const sources = rows.map((row, at) => extentsOf(context, slot, args[at + 2] as Uint8Array, row));
  if (!sources.every((source) => source !== undefined)) abortCommand();
  if (longest === 0) {
    context.delete(slot, key);
    return ZERO;
  }
  if (combination.isDense === true && rulesAt(context.level).logsMemoryShare) chargeForGaps(context, sources, longest);
  const payload = new Uint8Array(longest);
  combination.fill(payload, sources[0] as Source, sources.slice(1));
  putString(context, slot, key, payload, 0);
  return integer(longest);
}

/** Commands on the bits of a string. */
export const bitmapCommands: readonly CommandSpec[] = defineCommands("bitmap", [
  {
    name: "setbit",
    syntax: "SETBIT key offset value",
    summary: "Sets or clears one bit, padding the string with zero bytes if needed, and returns the previous bit.",
    since: "2.2.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 25,
    level: 1,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: emits("setbit"),
    cost: { growth: (args) => (parseBitOffset(args[1] as Uint8Array) ?? 0) >>> 3 },
    ...checksWithLimit((args, bytesMax) => {
      if (parseBitOffset(args[1] as Uint8Array, bytesMax) === undefined) return BIT_OFFSET_OUT_OF_RANGE;
      return parseBit(args[2] as Uint8Array) === undefined ? NOT_A_BIT : undefined;
    }),
    run: setBit,
  },
  {
    name: "getbit",
    syntax: "GETBIT key offset",
    summary: "Returns one bit of a string. Bits past the end of the string are 0.",
    since: "2.2.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 26,
    level: 1,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    cost: NO_SCAN_OR_COPY,
    ...checksWithLimit((args, bytesMax) =>
      parseBitOffset(args[1] as Uint8Array, bytesMax) === undefined ? BIT_OFFSET_OUT_OF_RANGE : undefined,
    ),
    run: getBit,
  },
  {
    name: "bitop",
    syntax: "BITOP <AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destination key [key ...]",
    summary: "Stores the result of a bitwise operation on strings and returns its length in bytes.",
    since: "2.6.0",
    complexity: "O(N) for N bytes in all strings",
    duration: "long",
    opcode: 29,
    level: 1,
    arity: -4,
    flags: ["write", "denyoom"],
    keys: { first: 2, last: -1, step: 1 },
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("set"),
    cost: { values: { first: 3, last: -1, step: 1 } },
    check: checkOperation,
    run: combine,
  },
]);
