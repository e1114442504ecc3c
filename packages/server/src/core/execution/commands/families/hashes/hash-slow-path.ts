import { EMPTY_BYTES, latin1Bytes, rulesAt, type Slot } from "../../../../base/index.ts";
import type { Tree } from "../../../../storage/btree/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import { NO_TTL } from "../../machinery/arguments/expire-time.ts";
import { isInt64, parseAnyInteger, toNumberIfSafe } from "../../machinery/arguments/integer-text.ts";
import { err, NOT_AN_INTEGER } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext } from "../../types.ts";
import { Collection, checkElementSize, rowOf } from "../collections/collection.ts";
import { forEachWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { HASH } from "../collections/types.ts";
import {
  encodeField,
  expiryAt,
  expiryKey,
  expiryOfField,
  headerBytesOf,
  NO_ORDINAL,
  ORDINAL_MAX,
} from "./hash-field.ts";
import {
  eachFieldInOrder,
  encodeNextOrdinal,
  FIRST_ORDINAL,
  nextOrdinalAt,
  ordinalOf,
  staysOrdered,
} from "./hash-order.ts";

/** `expiredFields` stops at about this total length of field names, so that deleting them stays within work limits. */
const EXPIRED_FIELDS_BYTES_MAX: number = 1024 * 1024;

const HASH_NOT_AN_INTEGER = err("hash value is not an integer");
const WOULD_OVERFLOW = err("increment or decrement would overflow");

/** An operand that is a number has at most 15 digits, so the sum of two is exact. */
function sumOf(one: number | bigint, other: number | bigint): number | bigint {
  if (typeof one === "number" && typeof other === "number") return one + other;
  const sum = BigInt(one) + BigInt(other);
  if (!isInt64(sum)) throw new ReplyError(WOULD_OVERFLOW);
  return toNumberIfSafe(sum);
}

export function integerOf(text: Uint8Array): number | bigint {
  const value = parseAnyInteger(text);
  if (value === undefined) throw new ReplyError(NOT_AN_INTEGER);
  return value;
}

/**
 * The slow path for hashes. Each field with a TTL is also in a second tree, the TTL tree, which is ordered by
 * expiry time. An expired field stays stored until a background job of the shard's leader deletes it. Until then it is
 * invisible to all commands except HLEN.
 *
 * `tree` holds the fields, and `buffered` is the `BufferedCollection` with both trees. Each tree is also a cursor,
 * which `seek` moves to an element. An element consists of a sort key (`key`), a `name` and a `value`. In the TTL tree,
 * the sort key is the expiry time, the name is the field, and the value is empty.
 */
export class Hash extends Collection {
  #expiriesChanged = false;
  /** The ordinal of the next new field, or NO_ORDINAL if the hash is not ordered (`hash-order.ts`). */
  #nextOrdinal: number;
  /** True if the hash was created with an order, even if it has lost that. */
  readonly mayHaveOrdinals: boolean;
  /** True if the hash has changes that must be saved. */
  isChanged = false;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) {
    super(context, slot, key, HASH, row);
    const startsOrdered = row === null && rulesAt(context.level).keepsInsertionOrder;
    this.#nextOrdinal = startsOrdered ? FIRST_ORDINAL : nextOrdinalAt(this.buffered.typeData, 0);
    this.mayHaveOrdinals = startsOrdered || this.buffered.typeData.length > 0;
  }

  /** True if the hash knows the order in which its fields were inserted. */
  get isOrdered(): boolean {
    return this.#nextOrdinal !== NO_ORDINAL;
  }

  /** See `eachFieldInOrder`. */
  eachField(visit: () => void): void {
    eachFieldInOrder(this.tree, this.#nextOrdinal, visit);
  }

  #ttlTree(): Tree {
    return this.buffered.tree(1);
  }

  /** Opens the hash at a key, or an empty one if the key does not exist. */
  static open(context: CommandContext, slot: Slot, key: Uint8Array): Hash {
    return new Hash(context, slot, key, rowOf(context, slot, key, HASH));
  }

  /** Opens the hash at a key, or returns undefined if the key does not exist. */
  static find(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
    const row = rowOf(context, slot, key, HASH);
    return row === null ? undefined : new Hash(context, slot, key, row);
  }

  get expiryCutoffMs(): number {
    return this.context.expiryCutoffMs(this.slot);
  }

  /** True if the tree may contain expired fields. Otherwise, the expiry times of fields need not be checked. */
  get mayHaveExpiredFields(): boolean {
    const { nextExpiryMs } = this.buffered;
    return nextExpiryMs !== 0 && nextExpiryMs <= this.expiryCutoffMs;
  }

  /** Moves the cursor to a field. Returns false if the field does not exist or has expired. */
  hasField(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /** True if the field at the cursor has not expired. */
  get isLive(): boolean {
    return !this.mayHaveExpiredFields || this.context.isUnexpired(this.expiresAtMs, this.slot);
  }

  // --- The field at the cursor

  /** The field's expiry time, or 0 if it has no TTL. */
  get expiresAtMs(): number {
    return expiryOfField(this.tree.valuePrefix, this.mayHaveOrdinals);
  }

  get fieldValue(): Uint8Array {
    const bytes = this.tree.value;
    return bytes.subarray(headerBytesOf(bytes[0], this.mayHaveOrdinals));
  }

  // --- Changes

  /** Sets a field's value and expiry time, which is 0 for no TTL. Returns true if the field is new. */
  set(field: Uint8Array, value: Uint8Array, expiresAtMs: number): boolean {
    const exists = this.seek(field);
    const isNew = !exists || !this.isLive;
    const oldExpiryMs = exists ? this.expiresAtMs : 0;
    if (exists && isNew) this.noteEvent("hexpired");
    if (!staysOrdered(field, value, this.tree.count + (exists ? 0 : 1))) this.#nextOrdinal = NO_ORDINAL;
    // An expired field moves to the end, as it would if it had already been deleted.
    const ordinal = isNew ? this.#newOrdinal(field) : this.#ordinal();
    this.#write(field, encodeField(value, expiresAtMs, ordinal), exists);
    this.#reindexExpiry(field, oldExpiryMs, expiresAtMs);
    return isNew;
  }

  /** Adds the integer `by` to a field, and returns the sum. A missing field counts as 0. */
  increment(field: Uint8Array, by: Uint8Array): number | bigint {
    const exists = this.hasField(field);
    const before = exists ? parseAnyInteger(this.fieldValue) : 0;
    if (before === undefined) throw new ReplyError(HASH_NOT_AN_INTEGER);
    const sum = sumOf(before, integerOf(by));
    this.set(field, latin1Bytes(String(sum)), exists ? this.expiresAtMs : NO_TTL);
    return sum;
  }

  #ordinal(): number {
    return this.isOrdered ? ordinalOf(this.tree) : NO_ORDINAL;
  }

  /** Returns the ordinal for a field that the caller has just sought. The cursor stays at that position. */
  #newOrdinal(field: Uint8Array): number {
    if (!this.isOrdered) return NO_ORDINAL;
    if (this.#nextOrdinal > ORDINAL_MAX) {
      this.#renumber();
      this.seek(field);
    }
    this.#nextOrdinal += 1;
    return this.#nextOrdinal - 1;
  }

  /** Closes the gaps that deleted fields have left among the ordinals. */
  #renumber(): void {
    const fields: Uint8Array[] = [];
    this.eachField(() => fields.push(Uint8Array.from(this.tree.name)));
    for (const [at, field] of fields.entries()) {
      this.seek(field);
      this.tree.replace(encodeField(this.fieldValue, this.expiresAtMs, FIRST_ORDINAL + at));
    }
    this.#nextOrdinal = FIRST_ORDINAL + fields.length;
  }

  /** Changes a field's expiry time. Call it after `hasField` has found the field. */
  setExpiry(field: Uint8Array, expiresAtMs: number): void {
    const oldExpiryMs = this.expiresAtMs;
    if (oldExpiryMs === expiresAtMs) return;
    this.#write(field, encodeField(this.fieldValue, expiresAtMs, this.#ordinal()), true);
    this.#reindexExpiry(field, oldExpiryMs, expiresAtMs);
  }

  #write(field: Uint8Array, bytes: Uint8Array, exists: boolean): void {
    this.isChanged = true;
    if (!exists) return this.insert(field, bytes);
    checkElementSize(this.context.level, field, bytes);
    this.tree.replace(bytes);
  }

  /** Removes a field. Call it after `hasField` has found the field. */
  override remove(field: Uint8Array): void {
    const oldExpiryMs = this.expiresAtMs;
    this.isChanged = true;
    this.tree.remove();
    this.#reindexExpiry(field, oldExpiryMs, 0);
  }

  #reindexExpiry(field: Uint8Array, oldExpiryMs: number, newExpiryMs: number): void {
    if (oldExpiryMs === newExpiryMs) return;
    this.#expiriesChanged = true;
    if (oldExpiryMs !== 0 && this.#ttlTree().seek(expiryKey(oldExpiryMs), field)) this.#ttlTree().remove();
    if (newExpiryMs === 0) return;
    const key = expiryKey(newExpiryMs);
    this.#ttlTree().seek(key, field);
    this.#ttlTree().insert(key, field, EMPTY_BYTES);
  }

  /** Returns up to `fieldsMax` expired fields, the earliest first. */
  expiredFields(fieldsMax: number): Uint8Array[] {
    const fields: Uint8Array[] = [];
    const expiries = this.#ttlTree();
    let bytes = 0;
    for (let exists = expiries.seekAt(0); exists && fields.length < fieldsMax; exists = expiries.next()) {
      if (expiryAt(expiries.key, 0) > this.expiryCutoffMs || bytes > EXPIRED_FIELDS_BYTES_MAX) break;
      fields.push(expiries.name);
      bytes += expiries.name.length;
    }
    return fields;
  }

  /** Removes expired fields. `fields` must come from `expiredFields`, so that they are the first in the TTL tree. */
  removeExpired(fields: readonly Uint8Array[]): void {
    forEachWithPrefetch(this, fields, (field) => {
      if (this.seek(field)) this.tree.remove();
    });
    this.#ttlTree().removeRange(0, fields.length);
    this.isChanged = true;
    this.#expiriesChanged = true;
  }

  /** The earliest expiry time among the fields that have not expired yet, or 0 if none of them has a TTL. */
  get nextLiveExpiryMs(): number {
    const expiries = this.#ttlTree();
    expiries.seek(expiryKey(this.expiryCutoffMs + 1), EMPTY_BYTES);
    // `rank` is the number of elements before the cursor, and `seekAt(n)` moves to the element with rank n.
    const expiredCount = expiries.rank();
    if (expiredCount > 0 && expiries.seekAt(expiredCount - 1)) this.#noteExpired(expiryAt(expiries.key, 0));
    return expiries.seekAt(expiredCount) ? expiryAt(expiries.key, 0) : 0;
  }

  /**
   * Tells the context that the reply depends on a field having expired at `expiresAtMs`. A read then holds its reply
   * until log time has reached that time. `isUnexpired` records this as a side effect, and its result is not needed.
   */
  #noteExpired(expiresAtMs: number): void {
    this.context.isUnexpired(expiresAtMs, this.slot);
  }

  /** True if all fields have expired: each has a TTL, and the latest expiry time has passed. */
  get isFullyExpired(): boolean {
    const expiries = this.#ttlTree();
    const last = this.tree.count - 1;
    return expiries.count > last && expiries.seekAt(last) && expiryAt(expiries.key, 0) <= this.expiryCutoffMs;
  }

  /**
   * `forEachWithPrefetch` calls this for a command's remaining fields after one of them has missed a page, so that all
   * missing pages are fetched together. It only seeks the field. If the command has changed a TTL, it also seeks the
   * field in the TTL tree.
   */
  override prefetch(field: Uint8Array): void {
    if (this.seek(field) && this.#expiriesChanged && this.expiresAtMs !== 0)
      this.#ttlTree().seek(expiryKey(this.expiresAtMs), field);
  }

  override save(expiresAtMs?: number): void {
    if (this.#expiriesChanged)
      this.buffered.nextExpiryMs = this.#ttlTree().seekAt(0) ? expiryAt(this.#ttlTree().key, 0) : 0;
    if (this.mayHaveOrdinals) this.buffered.typeData = encodeNextOrdinal(this.#nextOrdinal);
    super.save(expiresAtMs);
  }
}
