/**
 * The encoding of rows in the engine (docs/formats/store.md). Every engine key has four fields:
 *
 *   key prefix (u32) | slot (u16) | class (u8) | name
 *
 * The key prefix identifies one database of one replica. For the row of a Redis key, the name is that key.
 */
import { ByteWriter, latin1, type PrefixId, SLOT_COUNT, type Slot, u32At, u64At } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { newRow, type Row, type RowKind, type RowMetadata } from "./row.ts";
import type { Block } from "./rows/block-pool.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import {
  DELETED,
  expiryAt,
  HEADER_WORDS,
  keyBytesAt,
  kindIn,
  payloadOf,
  slotIn,
  versionAt,
  Word,
} from "./rows/row-layout.ts";

/**
 * The class of an engine row: the byte after the slot in its key. These numbers are stored on disk: never change or
 * reuse one. See docs/formats/store.md.
 */
export const RowClass = {
  /** The row of a Redis key. */
  primary: 0x01,
  /** A page of a large value. Its slot field is the slot plus PAGE_SLOT_OFFSET, so pages sort after all keys. */
  page: 0x02,
  /** A system row, which the keyspace's owner writes: applied position, sessions, key counts. */
  system: 0x40,
  /** The applied index of the keyspace, which the store writes. */
  applied: 0x41,
  /** A row of the key expiry index. These rows sort by time, so expired keys are found without a scan. */
  expiry: 0x42,
  /** A row of the field expiry index, which lists each hash under the earliest expiry time of its fields. */
  fieldExpiry: 0x43,
  /** A block of an index segment, which has a key prefix of its own. */
  indexBlock: 0x44,
  // --- the store's own rows, under key prefix 0
  format: 0x50,
  /** The next unused key prefix. */
  nextPrefix: 0x51,
  prefixRecord: 0x52,
  marker: 0x53,
} as const;
export type RowClass = (typeof RowClass)[keyof typeof RowClass];
export type ExpiryClass = typeof RowClass.expiry | typeof RowClass.fieldExpiry;

/** The key prefix of the store's own rows. */
export const STORE_PREFIX: PrefixId = 0 as PrefixId;
/** The slot field of slotless rows, which are all rows other than keys and pages. It sorts after all real slots. */
export const NO_SLOT: Slot = 0xffff as Slot;
/** The offset added to the slot of a page, so that a key scan over several slots meets no pages. */
export const PAGE_SLOT_OFFSET: number = SLOT_COUNT;
/** The size of the fields before the name: key prefix, slot and class. */
export const KEY_HEADER_BYTES = 7;
/** The size of the key prefix. */
export const PREFIX_BYTES = 4;

export const CRC_BYTES = 4;
const FLAG_EXPIRES = 0x01;
/** The kind (u8), the flags (u8) and the version (u64). */
const ROW_HEADER_BYTES = 10;

/** Builds an engine key. Its fields are big-endian, so rows sort by key prefix, slot, class and then name. */
export function rowKey(prefix: PrefixId, slot: Slot, rowClass: RowClass, key: string): Uint8Array {
  const bytes = new Uint8Array(KEY_HEADER_BYTES + key.length);
  fillKey(bytes, 0, prefix, slot, rowClass, key);
  return bytes;
}

/** Writes an engine key into `bytes` at offset `at`. */
function fillKey(bytes: Uint8Array, at: number, prefix: PrefixId, slot: Slot, rowClass: RowClass, key: string): void {
  fillKeyHeader(bytes, at, prefix, slot, rowClass);
  for (let i = 0, to = at + KEY_HEADER_BYTES; i < key.length; i += 1, to += 1) bytes[to] = key.charCodeAt(i);
}

/** Like `fillKey`, for the row of a key or of a page, depending on the index that the row belongs to. */
export function fillStoredKey(
  bytes: Uint8Array,
  at: number,
  { prefix, isPageIndex }: Pick<KeyIndex, "prefix" | "isPageIndex">,
  slot: Slot,
  name: string,
): void {
  if (isPageIndex) fillKey(bytes, at, prefix, (slot + PAGE_SLOT_OFFSET) as Slot, RowClass.page, name);
  else fillKey(bytes, at, prefix, slot, RowClass.primary, name);
}

function fillKeyHeader(bytes: Uint8Array, at: number, prefix: PrefixId, slot: number, rowClass: RowClass): void {
  fillPrefixId(bytes, at, prefix);
  bytes[at + 4] = slot >>> 8;
  bytes[at + 5] = slot;
  bytes[at + 6] = rowClass;
}

function fillPrefixId(bytes: Uint8Array, at: number, prefix: PrefixId): void {
  bytes[at] = prefix >>> 24;
  bytes[at + 1] = prefix >>> 16;
  bytes[at + 2] = prefix >>> 8;
  bytes[at + 3] = prefix;
}

/** Returns the lower bound of a prefix's key range. The upper bound is the start of the next prefix. */
export function prefixStart(prefix: number): Uint8Array {
  const bytes = new Uint8Array(PREFIX_BYTES);
  fillPrefixId(bytes, 0, prefix as PrefixId);
  return bytes;
}

/** Returns the lower bound of a class of rows without a slot. The upper bound is the start of the next class. */
export const slotlessStart = (prefix: PrefixId, rowClass: number): Uint8Array =>
  rowKey(prefix, NO_SLOT, rowClass as RowClass, "");

/** Returns the class of an engine key, or -1 if the key is too short to have one. */
export const keyClass = (key: Uint8Array): number => key[6] ?? -1;

/** Returns the hash slot in the engine key of a Redis key or a page. */
export const keySlot = (key: Uint8Array): Slot =>
  ((((key[4] as number) << 8) | (key[5] as number)) % PAGE_SLOT_OFFSET) as Slot;

/**
 * Encodes engine rows into one reused buffer, and verifies and decodes them. Call a `build` method, and then take the
 * result from `key` and `value`.
 *
 * Every value ends with a checksum over the key and the rest of the value, which are contiguous in the buffer. The
 * checksum leaves out the key prefix, so that it stays valid when a snapshot copies the row to another node.
 */
export class RowCodec {
  readonly #env: Env;
  readonly #writer: ByteWriter = new ByteWriter(4096);
  #keyLength = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  /** The key of the last row built. It is valid until the next row is built. */
  get key(): Uint8Array {
    return this.#writer.view(0, this.#keyLength);
  }

  /** The value of the last row built. It is valid until the next row is built. */
  get value(): Uint8Array {
    return this.#writer.view(this.#keyLength);
  }

  buildKey(prefix: PrefixId, slot: Slot, rowClass: RowClass, key: string): void {
    this.#writer.reset();
    this.#keyLength = KEY_HEADER_BYTES + key.length;
    this.#writer.skip(this.#keyLength);
    fillKey(this.#writer.raw, 0, prefix, slot, rowClass, key);
  }

  /** Encodes the row at word `at` of an arena block. For a tombstone it builds only the key. */
  buildFromArena({ prefix, isPageIndex }: Pick<KeyIndex, "prefix" | "isPageIndex">, block: Block, at: number): void {
    const { words, bytes } = block;
    const flags = words[at + Word.flags] as number;
    const writer = this.#writer;
    const length = keyBytesAt(words, at);
    writer.reset();
    this.#keyLength = KEY_HEADER_BYTES + length;
    writer.skip(this.#keyLength);
    const { raw } = writer;
    if (isPageIndex) fillKeyHeader(raw, 0, prefix, slotIn(flags) + PAGE_SLOT_OFFSET, RowClass.page);
    else fillKeyHeader(raw, 0, prefix, slotIn(flags), RowClass.primary);
    for (let i = 0, from = (at + HEADER_WORDS) * 4; i < length; i += 1)
      raw[KEY_HEADER_BYTES + i] = bytes[from + i] as number;
    const kind = kindIn(flags);
    if (kind === DELETED) return;
    const expiresAtMs = expiryAt(words, at);
    writer.u8(kind);
    writer.u8(expiresAtMs === 0 ? 0 : FLAG_EXPIRES);
    writer.u64(versionAt(words, at));
    if (expiresAtMs !== 0) writer.u64(expiresAtMs);
    writer.bytes(payloadOf(block, at));
    this.#appendChecksum();
  }

  /** Encodes a row without a slot. Its value is `bytes` followed by the checksum. */
  buildSlotless(prefix: PrefixId, rowClass: RowClass, name: string, bytes: Uint8Array): void {
    this.buildKey(prefix, NO_SLOT, rowClass, name);
    this.#writer.bytes(bytes);
    this.#appendChecksum();
  }

  /** Encodes a row of the key expiry index or the field expiry index. */
  buildExpiry(
    prefix: PrefixId,
    slot: Slot,
    key: string,
    expiresAtMs: number,
    rowClass: ExpiryClass = RowClass.expiry,
  ): void {
    this.buildSlotless(prefix, rowClass, expiryName(expiresAtMs, slot, key), NO_BYTES);
  }

  buildExpiryKey(
    prefix: PrefixId,
    slot: Slot,
    key: string,
    expiresAtMs: number,
    rowClass: ExpiryClass = RowClass.expiry,
  ): void {
    this.buildKey(prefix, NO_SLOT, rowClass, expiryName(expiresAtMs, slot, key));
  }

  #appendChecksum(): void {
    const covered = this.#writer.view(PREFIX_BYTES);
    this.#writer.u32(this.#env.checksum(covered));
  }

  /** Returns true if the checksum matches the key and the value. */
  isValid(key: Uint8Array, value: Uint8Array): boolean {
    const end = value.length - CRC_BYTES;
    if (end < 0 || key.length < KEY_HEADER_BYTES) return false;
    const stored = u32At(value, end);
    const seed = this.#env.checksum(key.subarray(PREFIX_BYTES));
    return this.#env.checksum(value.subarray(0, end), seed) === stored;
  }

  /** Decodes the row of a key or page, or returns undefined if it is corrupt. The payload is a view of `value`. */
  readRow(key: Uint8Array, value: Uint8Array): Row | undefined {
    return this.isValid(key, value) ? decodeRow(value) : undefined;
  }

  /** Returns the bytes of a row without a slot, or undefined if the row is corrupt. */
  readSlotless(key: Uint8Array, value: Uint8Array): Uint8Array | undefined {
    return this.isValid(key, value) ? value.slice(0, value.length - CRC_BYTES) : undefined;
  }
}

/** Decodes the value of a key or page without verifying its checksum. Returns undefined if it is too short. */
export function decodeRow(value: Uint8Array): Row | undefined {
  const expires = ((value[1] ?? 0) & FLAG_EXPIRES) !== 0;
  const start = expires ? ROW_HEADER_BYTES + 8 : ROW_HEADER_BYTES;
  const end = value.length - CRC_BYTES;
  if (end < start) return undefined;
  const expiresAtMs = expires ? u64At(value, ROW_HEADER_BYTES) : 0;
  return newRow(value[0] as RowKind, expiresAtMs, u64At(value, 2), value.subarray(start, end));
}

/** The length of the *head* of the value `bytes[at, end)`, which has its kind and expiry. It is 0 if the value is too short. */
export function headBytesAt(bytes: Uint8Array, at: number, end: number): number {
  const length = ((bytes[at + 1] as number) & FLAG_EXPIRES) === 0 ? ROW_HEADER_BYTES : ROW_HEADER_BYTES + 8;
  return at + length + CRC_BYTES <= end ? length : 0;
}

/** Returns undefined for the empty head of a corrupt row. The first byte of any other head is the kind. */
export function expiryOfHead(head: Uint8Array): number | undefined {
  if (head.length === 0) return undefined;
  return head.length === ROW_HEADER_BYTES ? 0 : u64At(head, ROW_HEADER_BYTES);
}

/** Like `decodeRow`, for the metadata of many rows. Each `read` overwrites this object instead of allocating one. */
export class StoredMetadata implements RowMetadata {
  kind: RowKind = 0 as RowKind;
  expiresAtMs = 0;
  version = 0;
  readonly payload: { length: number } = { length: 0 };

  /** The value is in `bytes` from `at` to `end`. */
  read(bytes: Uint8Array, at: number, end: number): RowMetadata | undefined {
    const expires = ((bytes[at + 1] as number) & FLAG_EXPIRES) !== 0;
    this.payload.length = end - CRC_BYTES - at - (expires ? ROW_HEADER_BYTES + 8 : ROW_HEADER_BYTES);
    if (this.payload.length < 0) return undefined;
    this.kind = bytes[at] as RowKind;
    this.version = u64At(bytes, at + 2);
    this.expiresAtMs = expires ? u64At(bytes, at + ROW_HEADER_BYTES) : 0;
    return this;
  }
}

const NO_BYTES = new Uint8Array(0);
/** The expiry (u64) and the slot (u16), both big-endian. */
const EXPIRY_HEADER_BYTES = 10;

/** Builds the name of a row of either expiry index. Names sort by time, then slot, then key. */
export function expiryName(expiresAtMs: number, slot: number, key: string): string {
  let name = "";
  const high = Math.floor(expiresAtMs / 2 ** 32);
  const low = expiresAtMs % 2 ** 32;
  for (const word of [high, low]) {
    name += String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff);
  }
  return name + String.fromCharCode(slot >>> 8, slot & 0xff) + key;
}

/** Decodes the key of a row of either expiry index. Returns undefined for any other key. */
export function readExpiry(rowKey: Uint8Array): { expiresAtMs: number; slot: Slot; key: string } | undefined {
  if (rowKey.length < KEY_HEADER_BYTES + EXPIRY_HEADER_BYTES) return undefined;
  const rowClass = keyClass(rowKey);
  if (rowClass !== RowClass.expiry && rowClass !== RowClass.fieldExpiry) return undefined;
  const view = new DataView(rowKey.buffer, rowKey.byteOffset + KEY_HEADER_BYTES, EXPIRY_HEADER_BYTES);
  return {
    expiresAtMs: view.getUint32(0) * 2 ** 32 + view.getUint32(4),
    slot: view.getUint16(8) as Slot,
    key: latin1(rowKey.subarray(KEY_HEADER_BYTES + EXPIRY_HEADER_BYTES)),
  };
}
