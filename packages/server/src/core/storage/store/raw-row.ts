/** Reads the fields of a `RawRow`. The row may be corrupt. */

import { concatBytes, latin1, latin1Bytes, type Slot, u32At } from "../../base/index.ts";
import {
  CRC_BYTES,
  decodeRow,
  KEY_HEADER_BYTES,
  keySlot,
  PREFIX_BYTES,
  prefixStart,
  RowClass,
  readExpiry,
} from "./engine-format.ts";
import type { RawRow } from "./pinned-rows.ts";
import type { Row } from "./row.ts";

const NAME_AT = KEY_HEADER_BYTES - PREFIX_BYTES;

export const classOfRaw = ({ key }: RawRow): number | undefined => key[NAME_AT - 1];
export const nameOfRaw = ({ key }: RawRow): Uint8Array => key.subarray(NAME_AT);
export const contentOfRaw = ({ value }: RawRow): Uint8Array => value.subarray(0, -CRC_BYTES);
export const checksumOfRaw = ({ value }: RawRow): number =>
  value.length < CRC_BYTES ? 0 : u32At(value, value.length - CRC_BYTES);

/** Returns the lower bound of the `RawRow.key`s of a slot's keys, as latin1. */
export const rawSlotStart = (slot: number): string => String.fromCharCode(slot >>> 8, slot & 0xff);

/** Returns the `RawRow.key` of a Redis key. */
export const rawKeyOf = (slot: Slot, key: Uint8Array): Uint8Array =>
  concatBytes([latin1Bytes(rawSlotStart(slot) + String.fromCharCode(RowClass.primary)), key]);

/** For a row of the field expiry index, returns its time and the `RawRow.key` of the hash that it lists. */
export function listedHashOf(raw: RawRow): { readonly expiresAtMs: number; readonly key: Uint8Array } | undefined {
  if (classOfRaw(raw) !== RowClass.fieldExpiry) return undefined;
  const listed = readExpiry(concatBytes([prefixStart(0), raw.key]));
  if (listed === undefined) return undefined;
  return { expiresAtMs: listed.expiresAtMs, key: rawKeyOf(listed.slot, latin1Bytes(listed.key)) };
}

/** `key` is the Redis key of a primary row or of a row of an expiry index. Only keys and pages have `row`. */
export function decodeRawRow(raw: RawRow): {
  readonly slot?: Slot;
  readonly key?: string;
  readonly row?: Row | undefined;
} {
  const engineKey = concatBytes([prefixStart(0), raw.key]);
  const rowClass = classOfRaw(raw);
  if (rowClass !== RowClass.primary && rowClass !== RowClass.page) return readExpiry(engineKey) ?? {};
  const fields = { slot: keySlot(engineKey), row: decodeRow(raw.value) };
  return rowClass === RowClass.page ? fields : { ...fields, key: latin1(nameOfRaw(raw)) };
}
