import { STRING_BYTES_MAX } from "../../../../base/index.ts";
import { sizeOfPlainPayload } from "../../../../rdb/index.ts";

/*
 * A small payload can stand for a large value, so RESTORE limits what it decodes. Every replica checks these limits
 * when it applies the command, so they are part of format level 3.
 */

/**
 * Every replica builds the value in memory. For this many elements that takes several seconds, during which the shard
 * applies no other write.
 */
export const RESTORED_ELEMENTS_MAX = 2_500_000;
/** The maximum total size of the elements. The same limit applies to the total of all decompressed strings. */
export const RESTORED_BYTES_MAX: number = STRING_BYTES_MAX;
/** The work that is charged for encoding or inserting an element, in addition to its bytes. */
export const ELEMENT_WORK_BYTES = 512;

export const RESTORE_OPCODE = 621;

/** What a member, field or value takes in a page beyond its bytes. */
const STRING_OVERHEAD_BYTES = 32;
/** Typical listpacks grow by about this factor when they are decompressed and their elements are put into pages. */
const PACKED_RATIO = 16;

/**
 * Estimates the size of the value in a payload. A crafted listpack can expand much more, but the limits above stop it,
 * and the command pauses regularly until then.
 */
export function estimatedRestoredBytes(payload: Uint8Array): number {
  const plain = sizeOfPlainPayload(payload);
  const bytes =
    plain === undefined ? payload.length * PACKED_RATIO : plain.bytes + plain.strings * STRING_OVERHEAD_BYTES;
  return Math.min(RESTORED_BYTES_MAX, bytes);
}
