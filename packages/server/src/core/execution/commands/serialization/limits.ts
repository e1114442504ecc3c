import { STRING_BYTES_MAX } from "../../../base/index.ts";
import { LZF_RATIO_MAX, sizeOfPlainPayload, valueTypeOf } from "../../../rdb/index.ts";

/*
 * A small payload can stand for a large value, so RESTORE limits what it decodes. Every replica checks these limits
 * when it applies the command, so they are part of format level 3.
 */

/** Every replica builds the value in one step, which takes several seconds for this many elements. */
export const RESTORED_ELEMENTS_MAX = 2_500_000;
/** The bytes of all elements. The same limit applies to all that is decompressed. */
export const RESTORED_BYTES_MAX: number = STRING_BYTES_MAX;
/** The work that is charged for encoding or inserting an element, in addition to its bytes. */
export const ELEMENT_WORK_BYTES = 512;

export const RESTORE_OPCODE = 621;

/** An element of two bytes in a listpack takes about ten times as much in a page. */
const ELEMENT_RATIO = 10;
/** What a member, field or value takes in a page beyond its bytes. */
const STRING_OVERHEAD_BYTES = 32;

/**
 * Estimates the largest value that a payload can hold, so that one entry does not get many that expand greatly. The
 * entries of a stream may all share one long field name, which makes its bound quadratic.
 */
export function restoredBytesAtMost(payload: Uint8Array): number {
  const plain = sizeOfPlainPayload(payload);
  if (plain !== undefined) return Math.min(RESTORED_BYTES_MAX, plain.bytes + plain.strings * STRING_OVERHEAD_BYTES);
  const expanded = payload.length * LZF_RATIO_MAX;
  const type = valueTypeOf(payload[0] ?? 0, "redis");
  const ratio = type === "string" ? 1 : Math.max(ELEMENT_RATIO, type === "stream" ? expanded / 40 : 0);
  return Math.min(RESTORED_BYTES_MAX, Math.ceil(expanded * ratio));
}
