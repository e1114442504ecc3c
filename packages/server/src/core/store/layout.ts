import { ByteWriter, latin1, SLOT_COUNT, type Slot, type SpaceId, u32At, u64At } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { newRow } from "./row.ts";
import type { Block } from "./rows/arena.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import {
  At,
  DELETED,
  expiryAt,
  HEAD_WORDS,
  keyBytesAt,
  kindIn,
  payloadOf,
  slotIn,
  versionAt,
} from "./rows/row-layout.ts";
import type { Row, RowKind } from "./types.ts";

/**
 * What a row of the engine is: the byte behind the slot in its key. On disk: never change or reuse a number.
 * See docs/formats/store.md.
 */
export const RowClass = {
  /** The primary row of a user's key. */
  primary: 0x01,
  /** A page of a value. Those of a slot lie behind all keys, at slot + PAGE_SLOTS. */
  page: 0x02,
  /** Written by the space's owner: applied index, sessions, counts. */
  system: 0x40,
  /** The applied index of the space, as the store keeps it. */
  applied: 0x41,
  /** Says when a key ends: lies in the order of time, so that those that have ended are found without a scan. */
  expiry: 0x42,
  /** The same of the next member of a key's value that ends. */
  memberEnding: 0x43,
  // --- of the store itself, in space 0
  format: 0x50,
  /** The id that the next space gets. */
  nextKeyspace: 0x51,
  keyspace: 0x52,
  marker: 0x53,
} as const;
export type RowClass = (typeof RowClass)[keyof typeof RowClass];
export type ExpiryClass = typeof RowClass.expiry | typeof RowClass.memberEnding;

/** The space of the store's own rows. */
export const STORE_KEYSPACE: SpaceId = 0 as SpaceId;
/** Stands in the place of a slot, behind all of them, in rows that belong to no slot. */
export const SYSTEM_SLOT: Slot = 0xffff as Slot;
/** Walks over the keys of several slots do not come by their pages. */
const PAGE_SLOTS = SLOT_COUNT;
/** space u32, slot u16, class u8. */
export const KEY_PREFIX_BYTES = 7;
/** The space's number leads the key and is not covered by the row's checksum: another node has another number. */
export const KEYSPACE_PREFIX_BYTES = 4;

const CRC_BYTES = 4;
const FLAG_EXPIRES = 0x01;
/** kind u8, flags u8, version u64. */
const ROW_HEADER_BYTES = 10;

/** Big-endian, so that the engine's order is by space, slot, class and then the key's bytes. */
export function rowKey(keyspace: SpaceId, slot: Slot, rowClass: RowClass, key: string): Uint8Array {
  const bytes = new Uint8Array(KEY_PREFIX_BYTES + key.length);
  fillKey(bytes, 0, keyspace, slot, rowClass, key);
  return bytes;
}

/** Writes KEY_PREFIX_BYTES and the key's bytes. */
export function fillKey(
  bytes: Uint8Array,
  at: number,
  keyspace: SpaceId,
  slot: Slot,
  rowClass: RowClass,
  key: string,
): void {
  fillPrefix(bytes, at, keyspace, slot, rowClass);
  for (let i = 0, to = at + KEY_PREFIX_BYTES; i < key.length; i += 1, to += 1) bytes[to] = key.charCodeAt(i);
}

/** Writes KEY_PREFIX_BYTES and the name, which is that of a page, or a key. */
export function fillStoredKey(
  bytes: Uint8Array,
  at: number,
  { keyspaceId, hasPages }: Pick<KeyIndex, "keyspaceId" | "hasPages">,
  slot: Slot,
  name: string,
): void {
  if (hasPages) fillKey(bytes, at, keyspaceId, (slot + PAGE_SLOTS) as Slot, RowClass.page, name);
  else fillKey(bytes, at, keyspaceId, slot, RowClass.primary, name);
}

function fillPrefix(bytes: Uint8Array, at: number, keyspace: SpaceId, slot: number, rowClass: RowClass): void {
  fillKeyspace(bytes, at, keyspace);
  bytes[at + 4] = slot >>> 8;
  bytes[at + 5] = slot;
  bytes[at + 6] = rowClass;
}

export function fillKeyspace(bytes: Uint8Array, at: number, keyspace: SpaceId): void {
  bytes[at] = keyspace >>> 24;
  bytes[at + 1] = keyspace >>> 16;
  bytes[at + 2] = keyspace >>> 8;
  bytes[at + 3] = keyspace;
}

/** The first key that could belong to a space; that of the next number ends its range. */
export function spaceStart(keyspace: number): Uint8Array {
  const bytes = new Uint8Array(KEYSPACE_PREFIX_BYTES);
  fillKeyspace(bytes, 0, keyspace as SpaceId);
  return bytes;
}

/** Where rows of one class begin among those that belong to no slot; the next class ends their range. */
export const systemStart = (keyspace: SpaceId, rowClass: number): Uint8Array =>
  rowKey(keyspace, SYSTEM_SLOT, rowClass as RowClass, "");

export const keyClass = (key: Uint8Array): number => key[6] ?? -1;

/**
 * Builds rows in one buffer that it uses again, and checks them on their way back. One per store.
 *
 * The checksum is the last field and covers the key behind the space's number and all of the value before it. So key
 * and value lie in one piece while it is computed, and it stays right when a snapshot carries the row to another node.
 */
export class RowCodec {
  readonly #env: Env;
  readonly #writer: ByteWriter = new ByteWriter(4096);
  #keyLength = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  /** The key of the row built last. Valid until the next one is built. */
  get key(): Uint8Array {
    return this.#writer.view(0, this.#keyLength);
  }

  /** The value of the row built last. Valid until the next one is built. */
  get value(): Uint8Array {
    return this.#writer.view(this.#keyLength);
  }

  buildKey(keyspace: SpaceId, slot: Slot, rowClass: RowClass, key: string): void {
    this.#writer.reset();
    this.#keyLength = KEY_PREFIX_BYTES + key.length;
    this.#writer.skip(this.#keyLength);
    fillKey(this.#writer.raw, 0, keyspace, slot, rowClass, key);
  }

  /** A row as it lies in a page. Of a deleted one only the key is built. */
  buildStored({ keyspaceId, hasPages }: Pick<KeyIndex, "keyspaceId" | "hasPages">, block: Block, at: number): void {
    const { words, bytes } = block;
    const flags = words[at + At.flags] as number;
    const writer = this.#writer;
    const length = keyBytesAt(words, at);
    writer.reset();
    this.#keyLength = KEY_PREFIX_BYTES + length;
    writer.skip(this.#keyLength);
    const { raw } = writer;
    if (hasPages) fillPrefix(raw, 0, keyspaceId, slotIn(flags) + PAGE_SLOTS, RowClass.page);
    else fillPrefix(raw, 0, keyspaceId, slotIn(flags), RowClass.primary);
    for (let i = 0, from = (at + HEAD_WORDS) * 4; i < length; i += 1)
      raw[KEY_PREFIX_BYTES + i] = bytes[from + i] as number;
    const kind = kindIn(flags);
    if (kind === DELETED) return;
    const expiresAtMs = expiryAt(words, at);
    writer.u8(kind);
    writer.u8(expiresAtMs === 0 ? 0 : FLAG_EXPIRES);
    writer.u64(versionAt(words, at));
    if (expiresAtMs !== 0) writer.u64(expiresAtMs);
    writer.bytes(payloadOf(block, at));
    this.#seal();
  }

  /** A row that belongs to no slot: its value is bytes and a checksum. */
  buildPlain(keyspace: SpaceId, rowClass: RowClass, name: string, bytes: Uint8Array): void {
    this.buildKey(keyspace, SYSTEM_SLOT, rowClass, name);
    this.#writer.bytes(bytes);
    this.#seal();
  }

  /** The index row of a key that ends, or that has a member that does. */
  buildExpiry(
    keyspace: SpaceId,
    slot: Slot,
    key: string,
    expiresAtMs: number,
    rowClass: ExpiryClass = RowClass.expiry,
  ): void {
    this.buildPlain(keyspace, rowClass, expiryName(expiresAtMs, slot, key), NO_BYTES);
  }

  buildExpiryKey(
    keyspace: SpaceId,
    slot: Slot,
    key: string,
    expiresAtMs: number,
    rowClass: ExpiryClass = RowClass.expiry,
  ): void {
    this.buildKey(keyspace, SYSTEM_SLOT, rowClass, expiryName(expiresAtMs, slot, key));
  }

  #seal(): void {
    const covered = this.#writer.view(KEYSPACE_PREFIX_BYTES);
    this.#writer.u32(this.#env.checksum(covered));
  }

  /** True if the value is the one that was written under this key. */
  isValid(key: Uint8Array, value: Uint8Array): boolean {
    const end = value.length - CRC_BYTES;
    if (end < 0 || key.length < KEY_PREFIX_BYTES) return false;
    const stored = u32At(value, end);
    const seed = this.#env.checksum(key.subarray(KEYSPACE_PREFIX_BYTES));
    return this.#env.checksum(value.subarray(0, end), seed) === stored;
  }

  /** Whether a sound row has an end. */
  hasExpiry(value: Uint8Array): boolean {
    return ((value[1] as number) & FLAG_EXPIRES) !== 0;
  }

  /** Undefined when the row is damaged. The payload is a view of the value. */
  readRow(key: Uint8Array, value: Uint8Array): Row | undefined {
    if (value.length < ROW_HEADER_BYTES + CRC_BYTES || !this.isValid(key, value)) return undefined;
    const expires = this.hasExpiry(value);
    const start = expires ? ROW_HEADER_BYTES + 8 : ROW_HEADER_BYTES;
    const length = value.length - CRC_BYTES - start;
    if (length < 0) return undefined;
    const expiresAtMs = expires ? u64At(value, ROW_HEADER_BYTES) : 0;
    return newRow(value[0] as RowKind, expiresAtMs, u64At(value, 2), value.subarray(start, start + length));
  }

  /** The bytes of a row that belongs to no slot; undefined when it is damaged. */
  readPlain(key: Uint8Array, value: Uint8Array): Uint8Array | undefined {
    return this.isValid(key, value) ? value.slice(0, value.length - CRC_BYTES) : undefined;
  }
}

const NO_BYTES = new Uint8Array(0);
/** u64 and u16, big-endian. */
const EXPIRY_HEADER_BYTES = 10;

/** Where the index row of a key that ends at this moment lies among the others: by time, then slot, then key. */
export function expiryName(expiresAtMs: number, slot: number, key: string): string {
  let name = "";
  const high = Math.floor(expiresAtMs / 2 ** 32);
  const low = expiresAtMs % 2 ** 32;
  for (const word of [high, low]) {
    name += String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff);
  }
  return name + String.fromCharCode(slot >>> 8, slot & 0xff) + key;
}

/** What an index row's key says; undefined when it is none. */
export function readExpiry(rowKey: Uint8Array): { expiresAtMs: number; slot: Slot; key: string } | undefined {
  if (rowKey.length < KEY_PREFIX_BYTES + EXPIRY_HEADER_BYTES) return undefined;
  const rowClass = keyClass(rowKey);
  if (rowClass !== RowClass.expiry && rowClass !== RowClass.memberEnding) return undefined;
  const view = new DataView(rowKey.buffer, rowKey.byteOffset + KEY_PREFIX_BYTES, EXPIRY_HEADER_BYTES);
  return {
    expiresAtMs: view.getUint32(0) * 2 ** 32 + view.getUint32(4),
    slot: view.getUint16(8) as Slot,
    key: latin1(rowKey.subarray(KEY_PREFIX_BYTES + EXPIRY_HEADER_BYTES)),
  };
}
