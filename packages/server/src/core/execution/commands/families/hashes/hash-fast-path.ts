import { latin1Bytes, type Slot } from "../../../../base/index.ts";
import { NO_TTL } from "../../machinery/arguments/expire-time.ts";
import { parseShortInteger } from "../../machinery/arguments/integer-text.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { type CommandContext, NIL, type Reply, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { forEachWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { InPlaceEditor } from "../collections/in-place-editor.ts";
import { packer } from "../collections/packer.ts";
import { checkPackedSize } from "../collections/reply-size.ts";
import { HASH } from "../collections/types.ts";
import {
  encodeField,
  expiryOfField,
  headerBytesOf,
  NO_ORDINAL,
  ORDINAL_MAX,
  shortHeaderBytesOf,
} from "./hash-field.ts";
import { eachFieldInOrder, encodeNextOrdinal, nextOrdinalAt, ordinalOf, staysOrdered } from "./hash-order.ts";

type Args = readonly Uint8Array[];

/**
 * The fast path for hashes: the common reads, such as HGET and HGETALL, and writes that change one field in place.
 * All commands share one instance, `fastPath`, which refers to the hash that was opened last. `Hash` is the slow path.
 *
 * `tree` is the hash's B+tree. It is also a cursor, which `seek` moves to a field.
 *
 * A stored value starts with a header, which may hold an ordinal and an expiry time (`hash-field.ts`). Fields with a
 * TTL are also listed in a second tree, the TTL tree, which only the slow path changes.
 *
 * A field that is too long for its leaf continues in separate *overflow pages*, but the header always stays in the
 * leaf. `tree.value` returns the whole value. `tree.valuePrefix` returns at least the header, and reads only the leaf.
 */
export class FastHash extends InPlaceEditor {
  /** The ordinal of the next new field, or NO_ORDINAL if the hash is not ordered (`hash-order.ts`). */
  get nextOrdinal(): number {
    return nextOrdinalAt(this.head, this.typeDataAt);
  }

  get #mayHaveOrdinals(): boolean {
    return this.typeDataAt < this.head.length;
  }

  // --- Writes

  /** Refuses a hash in which any field has a TTL, because a write might then have to update the TTL tree. */
  override openForEdit(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    return super.openForEdit(context, slot, key) && this.nextExpiryMs === 0;
  }

  /** Sets a field, and returns whether it is new. */
  set(field: Uint8Array, value: Uint8Array): boolean {
    return this.#put(field, value, this.seek(field));
  }

  /** Works like `Hash.increment`, but refuses an operand that is not an integer of up to 15 digits. */
  increment(field: Uint8Array, by: Uint8Array): number {
    const exists = this.seek(field);
    let sum = parseShortInteger(by);
    if (exists) {
      const { value } = this.tree;
      sum += parseShortInteger(value, shortHeaderBytesOf(value[0], this.#mayHaveOrdinals));
    }
    if (Number.isNaN(sum)) this.hasRefused = true;
    else this.#put(field, latin1Bytes(String(sum)), exists);
    return sum;
  }

  /** Does the work of `set` and returns its result. Call `seek(field)` first, and pass what it returns as `exists`. */
  #put(field: Uint8Array, value: Uint8Array, exists: boolean): boolean {
    let ordinal = this.nextOrdinal;
    if (ordinal !== NO_ORDINAL) {
      if (exists) ordinal = ordinalOf(this.tree);
      this.hasRefused = ordinal > ORDINAL_MAX || !staysOrdered(field, value, this.tree.count + (exists ? 0 : 1));
      if (this.hasRefused) return false;
      if (!exists) this.headEdit.replaceTypeData(this.typeDataAt, encodeNextOrdinal(ordinal + 1));
    }
    const bytes = encodeField(value, NO_TTL, ordinal);
    if (exists) this.record(0, this.tree.planReplace(bytes), 0);
    else this.insert(field, bytes);
    return !exists;
  }

  // --- Reads

  /** Moves the cursor to a field. Returns false if the field does not exist or has expired. */
  hasField(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /**
   * True if the field at the cursor has not expired. The field's own expiry time is read only if the earliest one in
   * the hash, `nextExpiryMs`, has passed.
   */
  get isLive(): boolean {
    const { nextExpiryMs, context } = this;
    return (
      nextExpiryMs === 0 ||
      nextExpiryMs > context.nowMs ||
      context.isUnexpired(expiryOfField(this.tree.valuePrefix, this.#mayHaveOrdinals), this.keySlot)
    );
  }

  /** The value of the field at the cursor. */
  get fieldValue(): Uint8Array {
    const { tree } = this;
    // `locate` sets `page` to the leaf, and `valueFrom` and `valueEnd` to the value's offsets in it. It returns false
    // if the field has overflow pages.
    if (tree.locate()) return tree.page.subarray(this.#fieldValueFrom, tree.valueEnd);
    return tree.value.subarray(headerBytesOf(tree.valuePrefix[0], this.#mayHaveOrdinals));
  }

  /** The offset in the leaf at which the field's header ends. Call `tree.locate` first. */
  get #fieldValueFrom(): number {
    const { page, valueFrom } = this.tree;
    return valueFrom + headerBytesOf(page[valueFrom], this.#mayHaveOrdinals);
  }

  get fieldValueLength(): number {
    return this.tree.valueLength - headerBytesOf(this.tree.valuePrefix[0], this.#mayHaveOrdinals);
  }

  /** Appends the value of the field at the cursor to the reply. `packer` builds that reply directly as RESP bytes. */
  packFieldValue(): void {
    const { tree } = this;
    if (tree.locate()) packer.bulkFromPage(tree.page, this.#fieldValueFrom, tree.valueEnd);
    else packer.bulk(this.fieldValue);
  }
}

export const fastPath: FastHash = new FastHash(HASH);

export const getField = (context: CommandContext, slot: Slot, args: Args): Reply =>
  fastPath.find(context, slot, arg(args, 0)) && fastPath.hasField(arg(args, 1)) ? bulk(fastPath.fieldValue) : NIL;

export const hasField = (context: CommandContext, slot: Slot, args: Args): boolean =>
  fastPath.find(context, slot, arg(args, 0)) && fastPath.hasField(arg(args, 1));

export const lengthOfField = (context: CommandContext, slot: Slot, args: Args): Reply =>
  hasField(context, slot, args) ? integer(fastPath.fieldValueLength) : ZERO;

export const countFields = (context: CommandContext, slot: Slot, args: Args): Reply =>
  integer(fastPath.count(context, slot, arg(args, 0)));

export function getFields(context: CommandContext, slot: Slot, args: Args): Reply {
  const fields = args.slice(1);
  if (!fastPath.find(context, slot, arg(args, 0))) return array(fields.map(() => NIL));
  packer.begin(context);
  forEachWithPrefetch(fastPath, fields, (field) => {
    if (fastPath.hasField(field)) fastPath.packFieldValue();
    else packer.nil();
  });
  return packer.items("array", fields.length);
}

/** Implements HKEYS, HVALS and HGETALL. */
export function getAll(context: CommandContext, slot: Slot, args: Args, what: "fields" | "values" | "both"): Reply {
  packer.begin(context);
  let count = 0;
  if (fastPath.find(context, slot, arg(args, 0))) {
    const { tree } = fastPath;
    if (fastPath.nextExpiryMs === 0) checkPackedSize(context, tree.count * (what === "both" ? 2 : 1));
    eachFieldInOrder(tree, fastPath.nextOrdinal, () => {
      if (!fastPath.isLive) return;
      if (what !== "values") packer.name(tree);
      if (what !== "fields") fastPath.packFieldValue();
      count += 1;
    });
  }
  return what === "both" ? packer.entries("map", count * 2) : packer.items("array", count);
}
