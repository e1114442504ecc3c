import type { Slot } from "../../base/index.ts";
import { hashMember, type Places, type StoredTree, StoredValue } from "../../tree/index.ts";
import { slotFor } from "../slots.ts";
import type { CommandContext } from "../types.ts";
import { rowOf, type ValueType } from "./value.ts";

/**
 * The value of a key while a command only reads it. Each type has one of these: it serves one command after the other, and means nothing
 * once another key was looked for. The same one makes small changes (`Changing`): all types together have four classes, as many as V8 tells apart quickly.
 */
export abstract class Reading extends StoredValue {
  readonly type: ValueType;
  /** The first of its trees, by which its members are counted. */
  readonly tree: StoredTree;
  /** Of the member that `seek` looked for last. */
  protected readonly hashed: Uint8Array = new Uint8Array(6);
  #context: CommandContext | undefined;

  constructor(type: ValueType) {
    super(type.shapes);
    this.type = type;
    this.tree = this.trees[0] as StoredTree;
  }

  get context(): CommandContext {
    return this.#context as CommandContext;
  }

  /** Goes to the value of a key; false: there is none. */
  find(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    const row = rowOf(context, slot, key, this.type);
    if (row === null) return false;
    this.#context = context;
    this.open(row.payload, context.values, slotFor(slot, key));
    return true;
  }

  /** How many members a key's value has. */
  count(context: CommandContext, slot: Slot, key: Uint8Array): number {
    return this.find(context, slot, key) ? this.tree.count : 0;
  }

  /** In a tree in the order of members' hashes: goes to the member; false: there is none. */
  seek(member: Uint8Array, tree: Places = this.tree): boolean {
    hashMember(member, this.hashed, this.context.values.seeds);
    return tree.seek(this.hashed, member);
  }

  /** Goes to where the member is, for the pages that it takes. */
  look(member: Uint8Array, tree: Places): void {
    this.seek(member, tree);
  }
}
