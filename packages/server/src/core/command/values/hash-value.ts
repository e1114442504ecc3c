import { EMPTY_BYTES, latin1Bytes, type Slot } from "../../base/index.ts";
import type { Row } from "../../store/index.ts";
import type { Tree } from "../../tree/index.ts";
import { parseShortInteger } from "../integer-text.ts";
import type { CommandContext } from "../types.ts";
import { Changing } from "./changing.ts";
import { HASH } from "./types.ts";
import { eachMember, mustFit, rowOf, Value } from "./value.ts";

/** The first byte of a stored field without a TTL. */
const PLAIN = 0;
/** The first byte of a stored field with a TTL. The expiry time follows, as `expiryKey` encodes it. */
const ENDS = 1;
const PLAIN_BYTES = 1;
const ENDS_BYTES = 9;

/** The approximate size limit for one batch of expired fields. A larger batch could exceed a command's cost limit. */
const ENDED_BYTES: number = 1024 * 1024;

/** Encodes an expiry time in big-endian order, so that the keys sort chronologically. */
function endKey(endsAtMs: number): Uint8Array {
  const key = new Uint8Array(8);
  for (let at = 7, left = endsAtMs; at >= 0; at -= 1, left = Math.floor(left / 256)) key[at] = left;
  return key;
}

function endIn(bytes: Uint8Array, at: number): number {
  let end = 0;
  for (let i = at; i < at + 8; i += 1) end = end * 256 + (bytes[i] as number);
  return end;
}

/** Returns the length of the header that precedes a field's value, given the header's first byte. */
export const headBytesOf = (first: number | undefined): number => (first === ENDS ? ENDS_BYTES : PLAIN_BYTES);

/** Returns a field's expiry time, or 0 if it has no TTL. `start` must contain at least the field's header. */
export const endOfField = (start: Uint8Array): number => (start[0] === ENDS ? endIn(start, PLAIN_BYTES) : 0);

/**
 * A scratch buffer for short values. Reuse is safe, because a `Tree` copies its input, and an in-place edit is applied
 * before the next one is built.
 */
const scratch = new Uint8Array(1024);
const { buffer: scratchBuffer } = scratch;

/** The fast path for changing one field. It applies only to hashes in which no field has a TTL. */
export abstract class HashChanging extends Changing {
  override begin(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    return super.begin(context, slot, key) && this.nextEndMs === 0;
  }

  /** Returns whether the field is new, or undefined if nothing was changed and the caller must use the slow path. */
  set(field: Uint8Array, value: Uint8Array): boolean | undefined {
    return this.#put(field, value, this.seek(field));
  }

  /**
   * Adds a small integer to a field that is missing or holds a small integer. Returns the sum, or undefined if the
   * caller must use the slow path.
   */
  add(field: Uint8Array, by: number): number | undefined {
    const isThere = this.seek(field);
    const sum = by + (isThere ? parseShortInteger(this.tree.value, PLAIN_BYTES) : 0);
    if (Number.isNaN(sum)) return undefined;
    return this.#put(field, latin1Bytes(String(sum)), isThere) === undefined ? undefined : sum;
  }

  #put(field: Uint8Array, value: Uint8Array, isThere: boolean): boolean | undefined {
    const bytes = stored(value, 0);
    const edit = isThere ? this.tree.replacing(bytes) : this.inserting(field, bytes);
    if (edit === undefined) return undefined;
    this.change(edit, isThere ? 0 : 1);
    return !isThere;
  }

  /** Returns whether the field existed, or undefined if the caller must use the slow path. */
  remove(field: Uint8Array): boolean | undefined {
    if (!this.seek(field)) return false;
    const edit = this.tree.removing();
    if (edit === undefined) return undefined;
    this.change(edit, -1);
    return true;
  }
}

/** Encodes a field's header and value. The result is valid until the next call. */
function stored(value: Uint8Array, endsAtMs: number): Uint8Array {
  const head = endsAtMs === 0 ? PLAIN_BYTES : ENDS_BYTES;
  const length = head + value.length;
  const bytes = length <= scratch.length ? new Uint8Array(scratchBuffer, 0, length) : new Uint8Array(length);
  bytes[0] = endsAtMs === 0 ? PLAIN : ENDS;
  if (endsAtMs !== 0) bytes.set(endKey(endsAtMs), PLAIN_BYTES);
  bytes.set(value, head);
  return bytes;
}

/**
 * The slow path for hashes. Fields with a TTL are also indexed by expiry time in a second tree. An expired field is
 * invisible to all commands except HLEN, which counts it until it is deleted.
 */
export class Hash extends Value {
  #endsChanged = false;
  /** True if the hash has changes that must be saved. */
  isChanged = false;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) {
    super(context, slot, key, HASH, row);
  }

  #ends(): Tree {
    return this.stored.tree(1);
  }

  /** Opens the hash at a key, or an empty one if the key does not exist. */
  static of(context: CommandContext, slot: Slot, key: Uint8Array): Hash {
    return new Hash(context, slot, key, rowOf(context, slot, key, HASH));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
    const row = rowOf(context, slot, key, HASH);
    return row === null ? undefined : new Hash(context, slot, key, row);
  }

  /** True if the tree may contain expired fields. Otherwise, the expiry times of fields need not be checked. */
  get mayHaveEnded(): boolean {
    const { nextEndMs } = this.stored;
    return nextEndMs !== 0 && nextEndMs <= this.context.nowMs;
  }

  /** Moves the cursor to a field. Returns false if the field does not exist or has expired. */
  has(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /** True if the field at the cursor has not expired. */
  get isLive(): boolean {
    return !this.mayHaveEnded || this.context.lives(this.endsAtMs);
  }

  // --- The field at the cursor

  /** The field's expiry time, or 0 if it has no TTL. */
  get endsAtMs(): number {
    return endOfField(this.tree.valueStart);
  }

  get shown(): Uint8Array {
    const bytes = this.tree.value;
    return bytes.subarray(headBytesOf(bytes[0]));
  }

  // --- Changes

  /** Sets a field's value and expiry time. Returns true if the field is new. */
  set(field: Uint8Array, value: Uint8Array, endsAtMs: number): boolean {
    const isThere = this.seek(field);
    const isNew = !isThere || !this.isLive;
    const beforeMs = isThere ? this.endsAtMs : 0;
    this.#write(field, value, endsAtMs, isThere);
    this.#move(field, beforeMs, endsAtMs);
    return isNew;
  }

  /** Changes a field's expiry time. Call it after `has` has found the field. */
  setEnd(field: Uint8Array, endsAtMs: number): void {
    const beforeMs = this.endsAtMs;
    if (beforeMs === endsAtMs) return;
    this.#write(field, this.shown, endsAtMs, true);
    this.#move(field, beforeMs, endsAtMs);
  }

  #write(field: Uint8Array, value: Uint8Array, endsAtMs: number, isThere: boolean): void {
    this.isChanged = true;
    const bytes = stored(value, endsAtMs);
    if (!isThere) return this.insert(field, bytes);
    mustFit(field, bytes);
    this.tree.replace(bytes);
  }

  /** Removes a field. Call it after `has` has found the field. */
  remove(field: Uint8Array): void {
    const beforeMs = this.endsAtMs;
    this.isChanged = true;
    this.tree.remove();
    this.#move(field, beforeMs, 0);
  }

  #move(field: Uint8Array, beforeMs: number, afterMs: number): void {
    if (beforeMs === afterMs) return;
    this.#endsChanged = true;
    if (beforeMs !== 0 && this.#ends().seek(endKey(beforeMs), field)) this.#ends().remove();
    if (afterMs === 0) return;
    const key = endKey(afterMs);
    this.#ends().seek(key, field);
    this.#ends().insert(key, field, new Uint8Array(0));
  }

  /** Returns up to `fieldsMax` expired fields, the earliest first. */
  ended(fieldsMax: number): Uint8Array[] {
    const fields: Uint8Array[] = [];
    const ends = this.#ends();
    let bytes = 0;
    for (let isThere = ends.seekAt(0); isThere && fields.length < fieldsMax; isThere = ends.next()) {
      if (endIn(ends.key, 0) > this.context.nowMs || bytes > ENDED_BYTES) break;
      fields.push(ends.tail);
      bytes += ends.tail.length;
    }
    return fields;
  }

  /** Removes expired fields. `fields` must be the result of `expiredFields`, which is a prefix of the expiry index. */
  removeEnded(fields: readonly Uint8Array[]): void {
    eachMember(this, fields, (field) => {
      if (this.seek(field)) this.tree.remove();
    });
    this.#ends().removeRange(0, fields.length);
    this.#endsChanged = true;
  }

  /** The earliest expiry time among the fields that have not expired yet, or 0 if none of them has a TTL. */
  get nextLiveExpiryMs(): number {
    const ends = this.#ends();
    ends.seek(endKey(this.context.nowMs + 1), EMPTY_BYTES);
    const expired = ends.rank();
    // A read that relies on its leader's clock has to wait until log time has passed the last expiry, too.
    if (expired > 0 && ends.seekAt(expired - 1)) this.context.lives(endIn(ends.key, 0));
    return ends.seekAt(expired) ? endIn(ends.key, 0) : 0;
  }

  /** True if all fields have expired. */
  get isOver(): boolean {
    const ends = this.#ends();
    const last = this.tree.count - 1;
    return ends.count > last && ends.seekAt(last) && endIn(ends.key, 0) <= this.context.nowMs;
  }

  /** If the command changes TTLs, this also fetches the pages for the field's entry in the expiry index. */
  override look(field: Uint8Array): void {
    if (this.seek(field) && this.#endsChanged && this.endsAtMs !== 0) this.#ends().seek(endKey(this.endsAtMs), field);
  }

  override save(expiresAtMs?: number): void {
    if (this.#endsChanged) this.stored.nextEndMs = this.#ends().seekAt(0) ? endIn(this.#ends().key, 0) : 0;
    super.save(expiresAtMs);
  }
}
