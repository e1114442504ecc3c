/**
 * The form in which SHERD.MDUMP and SHERD.MRESTORE carry a small value (docs/formats/values.md):
 *
 *   u8 type | u64 expiry time, or 0 | a string's bytes, or a collection's parts, each preceded by its u16 length
 *
 * The form and the limits are part of format level 4.
 */

import {
  ByteWriter,
  copyPart,
  EXPIRES_AT_MS_MAX,
  smallBytes,
  smallCopy,
  u16At,
  u32At,
} from "../../../../base/index.ts";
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

function putHeader(value: Uint8Array, type: Type, expiresAtMs: number): void {
  const ms = Math.min(expiresAtMs, EXPIRES_AT_MS_MAX);
  const high = Math.floor(ms / 2 ** 32);
  value[0] = TYPES.indexOf(type);
  for (let byte = 0; byte < 4; byte += 1) {
    value[1 + byte] = ms >>> (8 * byte);
    value[5 + byte] = high >>> (8 * byte);
  }
}

/** Encodes one collection after another. The caller passes each part to `add` between `begin` and `end`. */
export class Writer {
  readonly #out = new ByteWriter(2 * BYTES_MAX);

  get length(): number {
    return this.#out.length;
  }

  begin(type: Type, expiresAtMs: number): void {
    this.#out.reset();
    this.#out.skip(HEADER_BYTES);
    putHeader(this.#out.raw, type, expiresAtMs);
  }

  add(bytes: Uint8Array, from = 0, to: number = bytes.length): void {
    const at = this.#out.skip(2 + to - from);
    const { raw } = this.#out;
    raw[at] = to - from;
    raw[at + 1] = (to - from) >>> 8;
    copyPart(raw, at + 2, bytes, from, to);
  }

  end(): Uint8Array {
    return smallCopy(this.#out.view());
  }
}

export function ofString(bytes: Uint8Array, expiresAtMs: number): Uint8Array {
  const value = smallBytes(HEADER_BYTES + bytes.length);
  putHeader(value, "string", expiresAtMs);
  value.set(bytes, HEADER_BYTES);
  return value;
}

/** Returns a value with this expiry time, and does not change the given one. */
export function withExpiry(value: Uint8Array, expiresAtMs: number): Uint8Array {
  if (expiryOf(value) === expiresAtMs) return value;
  const copy = smallCopy(value);
  putHeader(copy, typeOf(value) as Type, expiresAtMs);
  return copy;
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
