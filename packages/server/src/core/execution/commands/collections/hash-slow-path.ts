import { EMPTY_BYTES, latin1Bytes, type Slot } from "../../../base/index.ts";
import type { Tree } from "../../../storage/btree/index.ts";
import type { Row } from "../../../storage/store/index.ts";
import { parseShortInteger } from "../integer-text.ts";
import type { CommandContext } from "../types.ts";
import { Collection, checkElementSize, eachMember, rowOf } from "./collection.ts";
import { InPlaceEditor } from "./in-place-editor.ts";
import { HASH } from "./types.ts";

/** The first byte of a stored field without a TTL. */
const NO_TTL = 0;
/** The first byte of a stored field with a TTL. The expiry time follows, as `expiryKey` encodes it. */
const HAS_TTL = 1;
const FLAG_BYTES = 1;
const TTL_HEADER_BYTES = 9;

/** The approximate size limit for one batch of expired fields. A larger batch could exceed a command's cost limit. */
const EXPIRED_BATCH_BYTES: number = 1024 * 1024;

/** Encodes an expiry time in big-endian order, so that the keys sort chronologically. */
function expiryKey(expiresAtMs: number): Uint8Array {
  const key = new Uint8Array(8);
  for (let at = 7, left = expiresAtMs; at >= 0; at -= 1, left = Math.floor(left / 256)) key[at] = left;
  return key;
}

function expiryAt(bytes: Uint8Array, at: number): number {
  let ms = 0;
  for (let i = at; i < at + 8; i += 1) ms = ms * 256 + (bytes[i] as number);
  return ms;
}

/** Returns the length of the header that precedes a field's value, given the header's first byte. */
export const headerBytesOf = (first: number | undefined): number => (first === HAS_TTL ? TTL_HEADER_BYTES : FLAG_BYTES);

/** Returns a field's expiry time, or 0 if it has no TTL. `start` must contain at least the field's header. */
export const expiryOfField = (start: Uint8Array): number => (start[0] === HAS_TTL ? expiryAt(start, FLAG_BYTES) : 0);

/**
 * A scratch buffer for short values. Reuse is safe, because a `Tree` copies its input, and an in-place edit is applied
 * before the next one is built.
 */
const scratch = new Uint8Array(1024);
const { buffer: scratchBuffer } = scratch;

/** The fast path for changing one field. It applies only to hashes in which no field has a TTL. */
export abstract class HashEditor extends InPlaceEditor {
  override openForEdit(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    return super.openForEdit(context, slot, key) && this.nextExpiryMs === 0;
  }

  /** Returns whether the field is new, or undefined if nothing was changed and the caller must use the slow path. */
  set(field: Uint8Array, value: Uint8Array): boolean | undefined {
    return this.#put(field, value, this.seek(field));
  }

  /**
   * Adds a small integer to a field that is missing or holds a small integer. Returns the sum, or undefined if the
   * caller must use the slow path.
   */
  increment(field: Uint8Array, by: number): number | undefined {
    const exists = this.seek(field);
    const sum = by + (exists ? parseShortInteger(this.tree.value, FLAG_BYTES) : 0);
    if (Number.isNaN(sum)) return undefined;
    return this.#put(field, latin1Bytes(String(sum)), exists) === undefined ? undefined : sum;
  }

  #put(field: Uint8Array, value: Uint8Array, exists: boolean): boolean | undefined {
    const bytes = encodeField(value, 0);
    const edit = exists ? this.tree.planReplace(bytes) : this.planInsert(field, bytes);
    if (edit === undefined) return undefined;
    this.applyEdit(edit, exists ? 0 : 1);
    return !exists;
  }

  /** Returns whether the field existed, or undefined if the caller must use the slow path. */
  remove(field: Uint8Array): boolean | undefined {
    if (!this.seek(field)) return false;
    const edit = this.tree.planRemove();
    if (edit === undefined) return undefined;
    this.applyEdit(edit, -1);
    return true;
  }
}

/** Encodes a field's header and value. The result is valid until the next call. */
function encodeField(value: Uint8Array, expiresAtMs: number): Uint8Array {
  const head = expiresAtMs === 0 ? FLAG_BYTES : TTL_HEADER_BYTES;
  const length = head + value.length;
  const bytes = length <= scratch.length ? new Uint8Array(scratchBuffer, 0, length) : new Uint8Array(length);
  bytes[0] = expiresAtMs === 0 ? NO_TTL : HAS_TTL;
  if (expiresAtMs !== 0) bytes.set(expiryKey(expiresAtMs), FLAG_BYTES);
  bytes.set(value, head);
  return bytes;
}

/**
 * The slow path for hashes. Fields with a TTL are also indexed by expiry time in a second tree. An expired field is
 * invisible to all commands except HLEN, which counts it until it is deleted.
 */
export class Hash extends Collection {
  #expiriesChanged = false;
  /** True if the hash has changes that must be saved. */
  isChanged = false;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) {
    super(context, slot, key, HASH, row);
  }

  #expiryIndex(): Tree {
    return this.buffered.tree(1);
  }

  /** Opens the hash at a key, or an empty one if the key does not exist. */
  static open(context: CommandContext, slot: Slot, key: Uint8Array): Hash {
    return new Hash(context, slot, key, rowOf(context, slot, key, HASH));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
    const row = rowOf(context, slot, key, HASH);
    return row === null ? undefined : new Hash(context, slot, key, row);
  }

  /** True if the tree may contain expired fields. Otherwise, the expiry times of fields need not be checked. */
  get mayHaveExpiredFields(): boolean {
    const { nextExpiryMs } = this.buffered;
    return nextExpiryMs !== 0 && nextExpiryMs <= this.context.nowMs;
  }

  /** Moves the cursor to a field. Returns false if the field does not exist or has expired. */
  has(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /** True if the field at the cursor has not expired. */
  get isLive(): boolean {
    return !this.mayHaveExpiredFields || this.context.isUnexpired(this.expiresAtMs);
  }

  // --- The field at the cursor

  /** The field's expiry time, or 0 if it has no TTL. */
  get expiresAtMs(): number {
    return expiryOfField(this.tree.valueStart);
  }

  get fieldValue(): Uint8Array {
    const bytes = this.tree.value;
    return bytes.subarray(headerBytesOf(bytes[0]));
  }

  // --- Changes

  /** Sets a field's value and expiry time. Returns true if the field is new. */
  set(field: Uint8Array, value: Uint8Array, expiresAtMs: number): boolean {
    const exists = this.seek(field);
    const isNew = !exists || !this.isLive;
    const beforeMs = exists ? this.expiresAtMs : 0;
    this.#write(field, value, expiresAtMs, exists);
    this.#reindexExpiry(field, beforeMs, expiresAtMs);
    return isNew;
  }

  /** Changes a field's expiry time. Call it after `has` has found the field. */
  setExpiry(field: Uint8Array, expiresAtMs: number): void {
    const beforeMs = this.expiresAtMs;
    if (beforeMs === expiresAtMs) return;
    this.#write(field, this.fieldValue, expiresAtMs, true);
    this.#reindexExpiry(field, beforeMs, expiresAtMs);
  }

  #write(field: Uint8Array, value: Uint8Array, expiresAtMs: number, exists: boolean): void {
    this.isChanged = true;
    const bytes = encodeField(value, expiresAtMs);
    if (!exists) return this.insert(field, bytes);
    checkElementSize(this.context.level, field, bytes);
    this.tree.replace(bytes);
  }

  /** Removes a field. Call it after `has` has found the field. */
  remove(field: Uint8Array): void {
    const beforeMs = this.expiresAtMs;
    this.isChanged = true;
    this.tree.remove();
    this.#reindexExpiry(field, beforeMs, 0);
  }

  #reindexExpiry(field: Uint8Array, beforeMs: number, afterMs: number): void {
    if (beforeMs === afterMs) return;
    this.#expiriesChanged = true;
    if (beforeMs !== 0 && this.#expiryIndex().seek(expiryKey(beforeMs), field)) this.#expiryIndex().remove();
    if (afterMs === 0) return;
    const key = expiryKey(afterMs);
    this.#expiryIndex().seek(key, field);
    this.#expiryIndex().insert(key, field, new Uint8Array(0));
  }

  /** Returns up to `fieldsMax` expired fields, the earliest first. */
  expiredFields(fieldsMax: number): Uint8Array[] {
    const fields: Uint8Array[] = [];
    const expiries = this.#expiryIndex();
    let bytes = 0;
    for (let exists = expiries.seekAt(0); exists && fields.length < fieldsMax; exists = expiries.next()) {
      if (expiryAt(expiries.key, 0) > this.context.nowMs || bytes > EXPIRED_BATCH_BYTES) break;
      fields.push(expiries.name);
      bytes += expiries.name.length;
    }
    return fields;
  }

  /** Removes expired fields. `fields` must be the result of `expiredFields`, which is a prefix of the expiry index. */
  removeExpired(fields: readonly Uint8Array[]): void {
    eachMember(this, fields, (field) => {
      if (this.seek(field)) this.tree.remove();
    });
    this.#expiryIndex().removeRange(0, fields.length);
    this.#expiriesChanged = true;
  }

  /** The earliest expiry time among the fields that have not expired yet, or 0 if none of them has a TTL. */
  get nextLiveExpiryMs(): number {
    const expiries = this.#expiryIndex();
    expiries.seek(expiryKey(this.context.nowMs + 1), EMPTY_BYTES);
    const expired = expiries.rank();
    // `isUnexpired` is called for its side effect: if the field has expired only by the leader's clock, the reply is
    // held back until log time (the highest leader timestamp in the applied entries) has passed that expiry.
    if (expired > 0 && expiries.seekAt(expired - 1)) this.context.isUnexpired(expiryAt(expiries.key, 0));
    return expiries.seekAt(expired) ? expiryAt(expiries.key, 0) : 0;
  }

  /** True if all fields have expired. */
  get isFullyExpired(): boolean {
    const expiries = this.#expiryIndex();
    const last = this.tree.count - 1;
    return expiries.count > last && expiries.seekAt(last) && expiryAt(expiries.key, 0) <= this.context.nowMs;
  }

  /** If the command changes TTLs, this also fetches the pages for the field's entry in the expiry index. */
  override prefetch(field: Uint8Array): void {
    if (this.seek(field) && this.#expiriesChanged && this.expiresAtMs !== 0)
      this.#expiryIndex().seek(expiryKey(this.expiresAtMs), field);
  }

  override save(expiresAtMs?: number): void {
    if (this.#expiriesChanged)
      this.buffered.nextExpiryMs = this.#expiryIndex().seekAt(0) ? expiryAt(this.#expiryIndex().key, 0) : 0;
    super.save(expiresAtMs);
  }
}
