/**
 * Reads and writes big-endian integers of 1 to 64 bits at any bit offset. Bits past the end of the string read as 0.
 */
import type { FieldType, Overflow } from "../../machinery/arguments/bit-operations.ts";

/** Reads the bytes that contain a field as one number. `shift` is the number of bits that follow the field in it. */
function windowOf(
  bytes: Uint8Array,
  offset: number,
  bits: number,
): { first: number; last: number; value: bigint; shift: bigint } {
  const first = offset >> 3;
  const last = (offset + bits - 1) >> 3;
  let value = 0n;
  for (let at = first; at <= last; at += 1) value = (value << 8n) | BigInt(bytes[at] ?? 0);
  return { first, last, value, shift: BigInt(last * 8 + 7 - (offset + bits - 1)) };
}

export function readField(bytes: Uint8Array, offset: number, { signed, bits }: FieldType): bigint {
  const { value, shift } = windowOf(bytes, offset, bits);
  return signed ? BigInt.asIntN(bits, value >> shift) : BigInt.asUintN(bits, value >> shift);
}

/** The caller must ensure that `bytes` is long enough. */
export function writeField(bytes: Uint8Array, offset: number, bits: number, field: bigint): void {
  const { first, last, value, shift } = windowOf(bytes, offset, bits);
  const mask = ((1n << BigInt(bits)) - 1n) << shift;
  let rest = (value & ~mask) | (BigInt.asUintN(bits, field) << shift);
  for (let at = last; at >= first; at -= 1) {
    bytes[at] = Number(rest & 0xffn);
    rest >>= 8n;
  }
}

/**
 * Returns `value` if it fits the type, and otherwise wraps or saturates it. Returns undefined for an overflow in FAIL
 * mode.
 */
export function fit(value: bigint, { signed, bits }: FieldType, overflow: Overflow): bigint | undefined {
  const width = BigInt(signed ? bits - 1 : bits);
  const max = (1n << width) - 1n;
  const min = signed ? -max - 1n : 0n;
  if (value >= min && value <= max) return value;
  if (overflow === "fail") return undefined;
  if (overflow === "sat") return value > max ? max : min;
  return signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

/**
 * Up to this width, plain numbers exactly represent the bytes around a field, and its sum with an integer of 15 digits.
 */
export const NARROW_BITS_MAX = 32;

/** Works like `windowOf` for a narrow field. */
function narrowWindow(bytes: Uint8Array, first: number, last: number): number {
  let value = 0;
  for (let at = first; at <= last; at += 1) value = value * 256 + (bytes[at] ?? 0);
  return value;
}

export function readNarrow(bytes: Uint8Array, offset: number, { signed, bits }: FieldType): number {
  const end = offset + bits - 1;
  const field = Math.floor(narrowWindow(bytes, offset >> 3, end >> 3) / 2 ** (7 - (end & 7))) % 2 ** bits;
  return signed && field >= 2 ** (bits - 1) ? field - 2 ** bits : field;
}

/** The caller must ensure that `bytes` is long enough. */
export function writeNarrow(bytes: Uint8Array, offset: number, bits: number, field: number): void {
  const end = offset + bits - 1;
  const unit = 2 ** (7 - (end & 7));
  const window = narrowWindow(bytes, offset >> 3, end >> 3);
  const before = Math.floor(window / unit) % 2 ** bits;
  let rest = window + ((field < 0 ? field + 2 ** bits : field) - before) * unit;
  for (let at = end >> 3; at >= offset >> 3; at -= 1) {
    bytes[at] = rest % 256;
    rest = Math.floor(rest / 256);
  }
}

/** Works like `fit` for a narrow field. */
export function fitNarrow(value: number, { signed, bits }: FieldType, overflow: Overflow): number | undefined {
  const max = 2 ** (signed ? bits - 1 : bits) - 1;
  const min = signed ? -max - 1 : 0;
  if (value >= min && value <= max) return value;
  if (overflow === "fail") return undefined;
  if (overflow === "sat") return value > max ? max : min;
  const rest = value % 2 ** bits;
  const wrapped = rest < 0 ? rest + 2 ** bits : rest;
  return wrapped > max ? wrapped - 2 ** bits : wrapped;
}
