import type { Slot } from "../../../base/index.ts";
import { array, bulk, integer } from "../replies.ts";
import { type CommandContext, NIL, type Reply, ZERO } from "../types.ts";
import { arg } from "./arguments.ts";
import { eachMember } from "./collection.ts";
import { expiryOfField, HashEditor, headerBytesOf } from "./hash-slow-path.ts";
import { packer } from "./packer.ts";
import { HASH } from "./types.ts";

type Args = readonly Uint8Array[];

/** The fast path for reading a hash. It inherits the in-place edits, and `Hash` is the slow path. */
class HashReader extends HashEditor {
  /** Moves the cursor to a field. Returns false if the field does not exist or has expired. */
  hasField(field: Uint8Array): boolean {
    return this.seek(field) && this.isLive;
  }

  /**
   * True if the field at the cursor has not expired. Its expiry time is read only if some field of the hash has
   * expired.
   */
  get isLive(): boolean {
    const { nextExpiryMs, context } = this;
    return (
      nextExpiryMs === 0 || nextExpiryMs > context.nowMs || context.isUnexpired(expiryOfField(this.tree.valueStart))
    );
  }

  /** The value of the field at the cursor. */
  get fieldValue(): Uint8Array {
    const { tree } = this;
    if (tree.locate())
      return tree.page.subarray(tree.valueFrom + headerBytesOf(tree.page[tree.valueFrom]), tree.valueEnd);
    return tree.value.subarray(headerBytesOf(tree.valueStart[0]));
  }

  get fieldValueLength(): number {
    return this.tree.valueLength - headerBytesOf(this.tree.valueStart[0]);
  }

  /** Appends the value of the field at the cursor to the reply. */
  packFieldValue(): void {
    const { tree } = this;
    if (tree.locate())
      packer.bulkFromPage(tree.page, tree.valueFrom + headerBytesOf(tree.page[tree.valueFrom]), tree.valueEnd);
    else packer.bulk(this.fieldValue);
  }
}

const hash = new HashReader(HASH);
export const fastPath: HashEditor = hash;

export const getField = (context: CommandContext, slot: Slot, args: Args): Reply =>
  hash.find(context, slot, arg(args, 0)) && hash.hasField(arg(args, 1)) ? bulk(hash.fieldValue) : NIL;

export const hasField = (context: CommandContext, slot: Slot, args: Args): boolean =>
  hash.find(context, slot, arg(args, 0)) && hash.hasField(arg(args, 1));

export const lengthOfField = (context: CommandContext, slot: Slot, args: Args): Reply =>
  hasField(context, slot, args) ? integer(hash.fieldValueLength) : ZERO;

export const countFields = (context: CommandContext, slot: Slot, args: Args): Reply =>
  integer(hash.count(context, slot, arg(args, 0)));

export function getFields(context: CommandContext, slot: Slot, args: Args): Reply {
  const fields = args.slice(1);
  if (!hash.find(context, slot, arg(args, 0))) return array(fields.map(() => NIL));
  packer.begin(context);
  eachMember(hash, fields, (field) => {
    if (hash.hasField(field)) hash.packFieldValue();
    else packer.nil();
  });
  return packer.items("array", fields.length);
}

/** Implements HKEYS, HVALS and HGETALL. */
export function getAll(context: CommandContext, slot: Slot, args: Args, what: "fields" | "values" | "both"): Reply {
  packer.begin(context);
  let count = 0;
  if (hash.find(context, slot, arg(args, 0))) {
    const { tree } = hash;
    for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
      if (!hash.isLive) continue;
      if (what !== "values") packer.name(tree);
      if (what !== "fields") hash.packFieldValue();
      count += 1;
    }
  }
  return what === "both" ? packer.entries("map", count * 2) : packer.items("array", count);
}
