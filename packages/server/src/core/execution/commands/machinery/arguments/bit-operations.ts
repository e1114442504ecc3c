/** Parses bit offsets, and the operations of BITFIELD. */
import { STRING_BYTES_MAX } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../replies/errors.ts";
import { parseAnyInteger, parseShortInteger } from "./integer-text.ts";
import { isWord, word } from "./keywords.ts";

export const BIT_OFFSET_OUT_OF_RANGE: Reply = err("bit offset is not an integer or out of range");
const INVALID_TYPE = err(
  "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
);
const INVALID_OVERFLOW = err("Invalid OVERFLOW type specified");

export interface FieldType {
  readonly signed: boolean;
  readonly bits: number;
}

export type Overflow = "wrap" | "sat" | "fail";

/**
 * Parses a bit offset that starts at index `begin` of the text. Bit 0 is the most significant bit of the first byte.
 * Returns undefined if the offset is invalid or beyond a string of `bytesMax` bytes.
 */
export function parseBitOffset(
  text: Uint8Array,
  bytesMax: number = STRING_BYTES_MAX,
  unitBits = 1,
  begin = 0,
): number | undefined {
  // A number with more than 15 digits is out of range anyway.
  const bit = parseShortInteger(text, begin) * unitBits;
  return bit >= 0 && bit < bytesMax * 8 ? bit : undefined;
}

const HASH = 0x23;
const SMALL_I = 0x69;
const SMALL_U = 0x75;

type Kind = "get" | "set" | "incrby";

export interface Operation {
  readonly kind: Kind;
  readonly type: FieldType;
  readonly offset: number;
  /** The operand of SET or INCRBY. */
  readonly value: number | bigint;
  readonly overflow: Overflow;
}

function kindOf(name: Uint8Array): Kind | undefined {
  if (isWord(name, "get")) return "get";
  if (isWord(name, "set")) return "set";
  return isWord(name, "incrby") ? "incrby" : undefined;
}

function typeOf(text: Uint8Array): FieldType | undefined {
  const signed = text[0] === SMALL_I;
  if (!signed && text[0] !== SMALL_U) return undefined;
  const bits = parseShortInteger(text, 1);
  return bits >= 1 && bits <= (signed ? 64 : 63) ? { signed, bits } : undefined;
}

/** Parses an offset in bits or, after `#`, in multiples of the field's width. */
const offsetOf = (text: Uint8Array, { bits }: FieldType, bytesMax: number): number | undefined =>
  text[0] === HASH ? parseBitOffset(text, bytesMax, bits, 1) : parseBitOffset(text, bytesMax);

/** Parses the operations that follow the key, or returns an error. */
export function operationsOf(args: readonly Uint8Array[], bytesMax: number = STRING_BYTES_MAX): Operation[] | Reply {
  const operations: Operation[] = [];
  let overflow: Overflow = "wrap";
  let at = 1;
  while (at < args.length) {
    const name = args[at] as Uint8Array;
    const remaining = args.length - at - 1;
    if (remaining >= 1 && isWord(name, "overflow")) {
      const mode = word(args[at + 1] as Uint8Array);
      if (mode !== "wrap" && mode !== "sat" && mode !== "fail") return INVALID_OVERFLOW;
      overflow = mode;
      at += 2;
      continue;
    }
    const kind = kindOf(name);
    if (kind === undefined || remaining < (kind === "get" ? 2 : 3)) return SYNTAX_ERROR;
    const type = typeOf(args[at + 1] as Uint8Array);
    if (type === undefined) return INVALID_TYPE;
    const offset = offsetOf(args[at + 2] as Uint8Array, type, bytesMax);
    if (offset === undefined) return BIT_OFFSET_OUT_OF_RANGE;
    const value = kind === "get" ? 0 : parseAnyInteger(args[at + 3] as Uint8Array);
    if (value === undefined) return NOT_AN_INTEGER;
    operations.push({ kind, type, offset, value, overflow });
    at += kind === "get" ? 3 : 4;
  }
  return operations;
}

/** Returns the offset after the last byte of an operation's field. */
export const endOf = ({ offset, type }: Operation): number => Math.ceil((offset + type.bits) / 8);

/** Returns the length that the string needs for all writes, or 0 if there are no writes. */
export function bytesWritten(operations: readonly Operation[]): number {
  let bytes = 0;
  for (const operation of operations) if (operation.kind !== "get") bytes = Math.max(bytes, endOf(operation));
  return bytes;
}

/** Works like `bytesWritten`, but takes the command's arguments. */
export function bytesSetBy(args: readonly Uint8Array[]): number {
  const operations = operationsOf(args);
  return Array.isArray(operations) ? bytesWritten(operations) : 0;
}
