/**
 * The form in which SHERD.MDUMP and SHERD.MRESTORE carry a small value (docs/formats/values.md):
 *
 *   u8 type | u64 expiry time, or 0 | a string's bytes, or a collection's parts, each preceded by its u16 length
 *
 * The form and the limits are part of format level 4.
 */

import { ByteWriter, EXPIRES_AT_MS_MAX, smallCopy, u16At, u32At } from "../../../../base/index.ts";
import { fitsOneLeaf, type Shape } from "../../../../storage/btree/index.ts";
import { type CollectionType, HASH, LIST, SET, SORTED_SET } from "../collections/types.ts";

/** The commands cannot pause, so these two limits bound how long one of them takes. */
export const KEYS_MAX = 128;
export const BYTES_MAX = 4096;
export const HEADER_BYTES = 9;

/** The reply for a key whose value needs other commands. */
export const DECLINED = -1;

const TYPES = ["string", "hash", "list", "set", "zset"] as const;
export type Type = (typeof TYPES)[number];
export type CollectionName = Exclude<Type, "string">;

export const COLLECTIONS: Readonly<Record<CollectionName, CollectionType>> = {
  hash: HASH,
  list: LIST,
  set: SET,
  zset: SORTED_SET,
};

/** A field is followed by its value, and a member of a sorted set by the text of its score. */
export const partsPerElement = (type: Type): 1 | 2 => (type === "hash" || type === "zset" ? 2 : 1);

/** The flags and the ordinal of a hash field. */
const FIELD_HEADER_BYTES = 2;

/** If this is true, SHERD.MRESTORE does not decline a collection for its size. The sizes are those of its parts. */
export function isSmall(type: CollectionName, count: number, bytes: number, largestBytes: number): boolean {
  const more = type === "hash" ? FIELD_HEADER_BYTES : 0;
  return fitsOneLeaf(COLLECTIONS[type].shapes[0] as Shape, count, bytes + count * more, largestBytes + more);
}

const out = new ByteWriter(2 * BYTES_MAX);

/** Begins a collection. The caller then passes each part to `add`, and calls `end`. */
export function begin(type: Type, expiresAtMs: number): void {
  out.reset();
  out.u8(TYPES.indexOf(type));
  out.u64(Math.min(expiresAtMs, EXPIRES_AT_MS_MAX));
}

export function add(part: Uint8Array): void {
  out.u16(part.length);
  out.bytes(part);
}

export const end = (): Uint8Array => smallCopy(out.view());

export function ofString(bytes: Uint8Array, expiresAtMs: number): Uint8Array {
  begin("string", expiresAtMs);
  out.bytes(bytes);
  return end();
}

export const typeOf = (value: Uint8Array): Type | undefined =>
  value.length < HEADER_BYTES ? undefined : TYPES[value[0] as number];

export const expiryOf = (value: Uint8Array): number =>
  Math.min(u32At(value, 5) * 2 ** 32 + u32At(value, 1), EXPIRES_AT_MS_MAX);

/** Returns views of a collection's parts, or undefined if it is empty or malformed. */
export function partsOf(type: CollectionName, value: Uint8Array): Uint8Array[] | undefined {
  const { buffer, byteOffset } = value;
  const parts: Uint8Array[] = [];
  for (let at = HEADER_BYTES; at < value.length; ) {
    const length = u16At(value, at);
    at += 2 + length;
    if (at > value.length) return undefined;
    parts.push(new Uint8Array(buffer, byteOffset + at - length, length));
  }
  return parts.length > 0 && parts.length % partsPerElement(type) === 0 ? parts : undefined;
}
