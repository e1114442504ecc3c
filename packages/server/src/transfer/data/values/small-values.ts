import { smallValue } from "../../../core/execution/commands/index.ts";
import type { DataRecord } from "../record.ts";
import { ChunkedValue, itemsOf, plainTypeOf } from "./value.ts";

/** Encodes a record for SHERD.MRESTORE. Returns undefined if it is too large for that, or has another type. */
export function smallValueOf({ value, expiresAtMs = 0 }: DataRecord): Uint8Array | undefined {
  if (!(value instanceof ChunkedValue)) {
    const fits = smallValue.HEADER_BYTES + value.length <= smallValue.BYTES_MAX;
    return fits ? smallValue.ofString(value, expiresAtMs) : undefined;
  }
  const type = plainTypeOf(value);
  if (type === undefined || !smallValue.isSmall(type, value.count, value.bytes, value.largestItemBytes))
    return undefined;
  smallValue.begin(type, expiresAtMs);
  for (const chunk of value.chunks()) for (const item of chunk) for (const part of item) smallValue.add(part);
  return smallValue.end();
}

/** Decodes an item of the reply to SHERD.MDUMP. Returns undefined if this release does not know its form. */
export function recordOf(database: number, key: Uint8Array, bytes: Uint8Array): DataRecord | undefined {
  const type = smallValue.typeOf(bytes);
  if (type === undefined) return undefined;
  const expiresAtMs = smallValue.expiryOf(bytes) || undefined;
  if (type === "string") return { database, key, value: bytes.subarray(smallValue.HEADER_BYTES), expiresAtMs };
  const parts = smallValue.partsOf(type, bytes);
  if (parts === undefined) return undefined;
  return {
    database,
    key,
    value: new ChunkedValue(type, itemsOf(smallValue.partsPerElement(type), parts)),
    expiresAtMs,
  };
}
