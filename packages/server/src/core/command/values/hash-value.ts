import { EMPTY_BYTES, latin1Bytes, type Slot } from "../../base/index.ts";
import type { Row } from "../../store/index.ts";
import type { Tree } from "../../tree/index.ts";
import { parseShortInteger } from "../integer-text.ts";
import type { CommandContext } from "../types.ts";
import { Changing } from "./changing.ts";
import { HASH } from "./types.ts";
import { eachMember, mustFit, rowOf, Value } from "./value.ts";

/** The first byte of what is stored of a field. */
const PLAIN = 0;
/** Behind it stands when the field ends, as `endKey` writes it. */
const ENDS = 1;
const PLAIN_BYTES = 1;
const ENDS_BYTES = 9;

/** Fields that are removed together have about so many bytes: more could be too much for a command. */
const ENDED_BYTES: number = 1024 * 1024;

/** Sorts as the moments do. */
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

/** Of what is stored of a field, what stands before its value; `first`: its first byte. */
export const headBytesOf = (first: number | undefined): number => (first === ENDS ? ENDS_BYTES : PLAIN_BYTES);

/** When a field ends, 0: never; `start`: at least the first bytes of what is stored of it. */
export const endOfField = (start: Uint8Array): number => (start[0] === ENDS ? endIn(start, PLAIN_BYTES) : 0);

/** For short values: a `Tree` copies what it is given, and a small change is made before the next one is noted. */
const scratch = new Uint8Array(1024);
const { buffer: scratchBuffer } = scratch;

/** A hash while a command changes one field that does not end, of one in which none does. */
export abstract class HashChanging extends Changing {
  override begin(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    return super.begin(context, slot, key) && this.nextEndMs === 0;
  }

  /** Whether the field is new; undefined: it takes more than a small change, and nothing is done. */
  set(field: Uint8Array, value: Uint8Array): boolean | undefined {
    return this.#put(field, value, this.seek(field));
  }

  /** Adds a short integer to a field that is one, or is not there, and answers the sum; undefined: as above. */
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

  /** Whether there was such a field; undefined: as above. */
  remove(field: Uint8Array): boolean | undefined {
    if (!this.seek(field)) return false;
    const edit = this.tree.removing();
    if (edit === undefined) return undefined;
    this.change(edit, -1);
    return true;
  }
}

/** Valid until the next one is asked for. */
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
 * Fields with their values. Those that end stand in a second tree, too, in the order of their ends. What has ended is not there for any
 * command, but HLEN counts it until it is removed.
 */
export class Hash extends Value {
  #endsChanged = false;
  /** Something was changed, so it has to be saved. */
  isChanged = false;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) {
    super(context, slot, key, HASH, row);
  }

  #ends(): Tree {
    return this.stored.tree(1);
  }

  /** The key's hash, or an empty one. */
  static of(context: CommandContext, slot: Slot, key: Uint8Array): Hash {
    return new Hash(context, slot, key, rowOf(context, slot, key, HASH));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
    const row = rowOf(context, slot, key, HASH);
    return row === null ? undefined : new Hash(context, slot, key, row);
  }

  /** Fields that have ended may still stand in the tree. As long as none has, nobody has to look at their ends. */
  get mayHaveEnded(): boolean {
    const { nextEndMs } = this.stored;
    return nextEndMs !== 0 && nextEndMs <= this.context.nowMs;
  }

  /** Goes to the field; false: there is none, or it has ended. */
  has(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /** The field at the place has not ended. */
  get isLive(): boolean {
    return !this.mayHaveEnded || this.context.lives(this.endsAtMs);
  }

  // --- the field at the place

  /** 0: never. */
  get endsAtMs(): number {
    return endOfField(this.tree.valueStart);
  }

  get shown(): Uint8Array {
    const bytes = this.tree.value;
    return bytes.subarray(headBytesOf(bytes[0]));
  }

  // --- changes

  /** True: the field is new. */
  set(field: Uint8Array, value: Uint8Array, endsAtMs: number): boolean {
    const isThere = this.seek(field);
    const isNew = !isThere || !this.isLive;
    const beforeMs = isThere ? this.endsAtMs : 0;
    this.#write(field, value, endsAtMs, isThere);
    this.#move(field, beforeMs, endsAtMs);
    return isNew;
  }

  /** Behind a `has` that found it. */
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

  /** Behind a `has` that found it. */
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

  /** Up to so many that have ended, the earliest first. */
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

  /** Removes the first fields to end: those that `ended` gave. */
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

  /** All fields have ended. */
  get isOver(): boolean {
    const ends = this.#ends();
    const last = this.tree.count - 1;
    return ends.count > last && ends.seekAt(last) && endIn(ends.key, 0) <= this.context.nowMs;
  }

  /** Of a value that is about to be changed the place among the ends is needed, too. */
  override look(field: Uint8Array): void {
    if (this.seek(field) && this.#endsChanged && this.endsAtMs !== 0) this.#ends().seek(endKey(this.endsAtMs), field);
  }

  override save(expiresAtMs?: number): void {
    if (this.#endsChanged) this.stored.nextEndMs = this.#ends().seekAt(0) ? endIn(this.#ends().key, 0) : 0;
    super.save(expiresAtMs);
  }
}
