import type { Slot } from "../../../../base/index.ts";
import {
  type BloomFilter,
  bitmapBytesOf,
  encodeTrailer,
  type FilterParameters,
  grownFilter,
  InvalidFilter,
  isScaling,
  newFilter,
  readTrailer,
  type SubFilter,
  usedBitsOf,
} from "../../../../bloom/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { err, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { type BlobEditor, openBlob } from "../../machinery/runtime/blob.ts";
import type { CommandContext, Reply } from "../../types.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { fail } from "./arguments.ts";
import { ItemHash } from "./item-hash.ts";

export const TRUE: Reply = { type: "boolean", value: true };
export const FALSE: Reply = { type: "boolean", value: false };
export const NOT_FOUND: Reply = err("not found");
export const FULL: Reply = err("non scaling filter is full");

/** The work of hashing an item twice, in addition to that of each of its bytes. */
const ITEM_WORK_BYTES = 1_024;
const HASHED_BYTE_WORK_BYTES = 16;
/** The work of testing or setting a bit in a page that the command has already read. */
const BIT_WORK_BYTES = 128;
/** The work of decoding, validating and encoding the description of a sub-filter. */
const SUB_FILTER_WORK_BYTES = 512;
/** The work of computing the size of a sub-filter. */
const SIZING_WORK_BYTES: number = 32 * 1024;

/** The hash of the current item. Commands run one at a time. */
const hash = new ItemHash();

/** Returns the filter, or the reason why there is none as an error that starts with `prefix`. */
export function filterOrError(prefix: string, make: () => BloomFilter): BloomFilter | Reply {
  try {
    return make();
  } catch (error) {
    if (error instanceof InvalidFilter) return err(`${prefix}: ${error.message}`);
    throw error;
  }
}

/**
 * A filter, opened by one command. Changes take effect in `finish`.
 *
 * A bit whose page is not in memory counts as set. The command thus goes on to all pages that it may need, which are
 * then fetched together, and `finish` aborts it. A run without a cache miss stops at a sub-filter's first clear bit.
 */
export class StoredFilter {
  filter: BloomFilter;
  readonly #context: CommandContext;
  readonly #blob: BlobEditor;
  #isChanged = false;
  #hasMissed = false;
  /** The reply for all further new items, once the filter has failed to grow. */
  #refusal: Reply | undefined;

  private constructor(context: CommandContext, blob: BlobEditor, filter: BloomFilter) {
    chargeOrAbort(context, SUB_FILTER_WORK_BYTES * filter.subFilters.length);
    this.#context = context;
    this.#blob = blob;
    this.filter = filter;
  }

  /** Returns undefined if the key does not exist, and fails if it has another type. */
  static find(context: CommandContext, slot: Slot, key: Uint8Array): StoredFilter | undefined {
    const row = orAbort(context.get(slot, key));
    if (row === null) return undefined;
    return row.kind === RowKind.bloom ? StoredFilter.open(context, slot, key, row) : fail(WRONG_TYPE);
  }

  static open(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): StoredFilter {
    const blob = openBlob(context, slot, key, RowKind.bloom, row);
    const filter = readTrailer(blob.length, (offset, length) => blob.read(offset, length));
    return new StoredFilter(context, blob, filter);
  }

  /** Creates a filter without set bits under a key that `find` has not found. */
  static create(context: CommandContext, slot: Slot, key: Uint8Array, filter: BloomFilter | Reply): StoredFilter {
    if ("type" in filter) fail(filter);
    const stored = new StoredFilter(context, openBlob(context, slot, key, RowKind.bloom, null), filter);
    stored.#blob.grow(bitmapBytesOf(filter));
    stored.#isChanged = true;
    return stored;
  }

  static reserve(context: CommandContext, slot: Slot, key: Uint8Array, parameters: FilterParameters): StoredFilter {
    chargeOrAbort(context, SIZING_WORK_BYTES);
    const filter = filterOrError("could not create filter", () => newFilter(parameters));
    return StoredFilter.create(context, slot, key, filter);
  }

  has(item: Uint8Array): boolean {
    chargeOrAbort(this.#context, ITEM_WORK_BYTES + HASHED_BYTE_WORK_BYTES * item.length);
    hash.set(item);
    const { subFilters } = this.filter;
    for (let at = subFilters.length - 1; at >= 0; at -= 1)
      if (this.#hasBits(subFilters[at] as SubFilter) && !this.#hasMissed) return true;
    return false;
  }

  /** Returns TRUE for a new item, FALSE for one that the filter seems to have, or an error if there is no room. */
  add(item: Uint8Array): Reply {
    if (this.has(item)) return FALSE;
    if (this.#last.items >= this.#last.capacity && !this.#hasMissed) {
      this.#refusal ??= this.#grow();
      if (this.#refusal !== undefined) return this.#refusal;
    }
    this.#setBits(this.#last);
    this.#last.items += 1;
    this.#isChanged = true;
    return TRUE;
  }

  readBitmap(offset: number, length: number): Uint8Array {
    return this.#blob.read(offset, length);
  }

  writeBitmap(offset: number, bytes: Uint8Array): void {
    this.#blob.write(offset, bytes);
    this.#isChanged = true;
  }

  /** Stores any changes. The results of `has` and `add` are valid only if this returns. */
  finish(): void {
    if (this.#hasMissed) abortCommand();
    if (!this.#isChanged) return;
    this.#blob.write(bitmapBytesOf(this.filter), encodeTrailer(this.filter));
    this.#blob.save();
  }

  get #last(): SubFilter {
    return this.filter.subFilters.at(-1) as SubFilter;
  }

  #byteAt(offset: number): number {
    const byte = this.#blob.peekByte(offset);
    this.#hasMissed ||= byte === undefined;
    return byte ?? 0xff;
  }

  #hasBits(sub: SubFilter): boolean {
    const bits = usedBitsOf(sub);
    let index = 0;
    for (; index < sub.hashes; index += 1) {
      const bit = hash.bitAt(index, bits);
      if ((this.#byteAt(sub.offset + (bit >>> 3)) & (1 << (bit & 7))) === 0) break;
    }
    chargeOrAbort(this.#context, BIT_WORK_BYTES * (index + 1));
    return index === sub.hashes;
  }

  #setBits(sub: SubFilter): void {
    chargeOrAbort(this.#context, 2 * BIT_WORK_BYTES * sub.hashes);
    const bits = usedBitsOf(sub);
    for (let index = 0; index < sub.hashes; index += 1) {
      const bit = hash.bitAt(index, bits);
      const offset = sub.offset + (bit >>> 3);
      const before = this.#byteAt(offset);
      const after = before | (1 << (bit & 7));
      if (after !== before && !this.#hasMissed) this.#blob.writeByte(offset, after);
    }
  }

  /** Adds a sub-filter, or returns an error. */
  #grow(): Reply | undefined {
    if (!isScaling(this.filter)) return FULL;
    chargeOrAbort(this.#context, SIZING_WORK_BYTES + SUB_FILTER_WORK_BYTES * this.filter.subFilters.length);
    const grown = filterOrError("problem inserting into filter", () => grownFilter(this.filter));
    if ("type" in grown) return grown;
    // The new bitmap starts where the trailer is.
    const end = bitmapBytesOf(this.filter);
    this.#blob.write(end, new Uint8Array(this.#blob.length - end));
    this.#blob.grow(bitmapBytesOf(grown));
    this.filter = grown;
    return undefined;
  }
}
