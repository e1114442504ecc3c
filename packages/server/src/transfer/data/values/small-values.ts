import { smallValue } from "../../../core/execution/commands/index.ts";
import type { DataRecord } from "../record.ts";
import { ChunkedValue, plainTypeOf } from "./value.ts";

const writer = new smallValue.Writer();

/** Encodes a record for SHERD.MRESTORE. Returns undefined if it is too large for that, or has another type. */
export function smallValueOf({ value, expiresAtMs = 0 }: DataRecord): Uint8Array | undefined {
  if (!(value instanceof ChunkedValue)) {
    const fits = smallValue.HEADER_BYTES + value.length <= smallValue.BYTES_MAX;
    return fits ? smallValue.ofString(value, expiresAtMs) : undefined;
  }
  const type = plainTypeOf(value);
  if (type === undefined || !smallValue.isSmall(type, value.count, value.bytes, value.largestItemBytes))
    return undefined;
  if (value.packed !== undefined) return smallValue.withExpiry(value.packed, expiresAtMs);
  writer.begin(type, expiresAtMs);
  for (const item of value.items()) for (const part of item) writer.add(part);
  return writer.end();
}

/** Decodes an item of the reply to SHERD.MDUMP. Returns undefined if this release does not know its form. */
export function recordOf(database: number, key: Uint8Array, bytes: Uint8Array): DataRecord | undefined {
  const type = smallValue.typeOf(bytes);
  if (type === undefined) return undefined;
  const expiresAtMs = smallValue.expiryOf(bytes) || undefined;
  const value = type === "string" ? bytes.subarray(smallValue.HEADER_BYTES) : ChunkedValue.ofPacked(type, bytes);
  return value && { database, key, value, expiresAtMs };
}
