import type { Reader } from "../reading/read.ts";
import type { DataRecord } from "../record.ts";
import { textOf } from "../store/replies.ts";
import { digestOf } from "../types/table.ts";
import { ChunkedValue, disposeValue } from "../values/value.ts";

/**
 * Servers before Redis 7 report expiry times relative to their clock, so the same time may read slightly differently.
 */
export const EXPIRY_TOLERANCE_MS = 1_000;

type Comparison = "same" | "different" | "gone";

/** Compares each record with what the store has under its key, as `isSameRecord` does. A key may occur more than once. */
export async function compare(reader: Reader, records: readonly DataRecord[], toleranceMs = 0): Promise<Comparison[]> {
  const results = records.map((): Comparison => "gone");
  const positions = new Map<string, number[]>();
  const keys: Uint8Array[] = [];
  for (const [at, { key }] of records.entries()) {
    const name = textOf(key);
    if (positions.get(name)?.push(at) !== undefined) continue;
    positions.set(name, [at]);
    keys.push(key);
  }
  await reader.read(keys, {
    async take(found) {
      for (const one of found) {
        for (const at of positions.get(textOf(one.key)) ?? [])
          results[at] = isSameRecord(one, records[at] as DataRecord, toleranceMs) ? "same" : "different";
        disposeValue(one.value);
      }
    },
    async leaveOut({ key }) {
      for (const at of positions.get(textOf(key)) ?? []) results[at] = "different";
    },
  });
  return results;
}

type Contents = Pick<DataRecord, "value" | "expiresAtMs">;

/** Whether the values are equal now, and the expiry times differ by at most `toleranceMs`. It disposes of nothing. */
function isSameRecord(one: Contents, other: Contents, toleranceMs: number): boolean {
  const isSameExpiry =
    one.expiresAtMs === undefined || other.expiresAtMs === undefined
      ? one.expiresAtMs === other.expiresAtMs
      : Math.abs(one.expiresAtMs - other.expiresAtMs) <= toleranceMs;
  if (!isSameExpiry) return false;
  if (!(one.value instanceof ChunkedValue || other.value instanceof ChunkedValue))
    return Buffer.compare(one.value, other.value) === 0;
  const nowMs = Date.now();
  return digestOf(one.value, nowMs) === digestOf(other.value, nowMs);
}
