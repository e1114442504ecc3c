import type { Slot } from "../../../base/index.ts";
import { type Cursor, hashMember, InPlaceCollection, type InPlaceTree } from "../../../storage/btree/index.ts";
import { slotFor } from "../slots.ts";
import type { CommandContext } from "../types.ts";
import { rowOf } from "./collection.ts";
import type { CollectionType } from "./types.ts";

/**
 * The fast path for reads of a collection. An instance is reused for all commands on its type, and its state is valid
 * only until the next `find`.
 *
 * The instances that read are also those that edit (`InPlaceEditor`). That keeps the number of concrete classes at
 * four, the most that V8's polymorphic inline caches handle.
 */
export abstract class CollectionReader extends InPlaceCollection {
  readonly type: CollectionType;
  /** The collection's first tree, whose element count is the size of the collection. */
  readonly tree: InPlaceTree;
  /** The hash of the member that was last passed to `seek`. */
  protected readonly hashed: Uint8Array = new Uint8Array(6);
  #context: CommandContext | undefined;
  #slot: Slot = 0 as Slot;

  constructor(type: CollectionType) {
    super(type.shapes);
    this.type = type;
    this.tree = this.trees[0] as InPlaceTree;
  }

  get context(): CommandContext {
    return this.#context as CommandContext;
  }

  /** Opens the collection at a key. Returns false if the key does not exist. */
  find(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    const row = rowOf(context, slot, key, this.type);
    if (row === null) return false;
    this.#context = context;
    this.#slot = slotFor(slot, key);
    this.open(row.payload, context.pages, this.#slot);
    return true;
  }

  /** Returns the number of elements of the collection at a key. */
  count(context: CommandContext, slot: Slot, key: Uint8Array): number {
    return this.find(context, slot, key) ? this.tree.count : 0;
  }

  /** Moves the cursor of a tree in hash order to a member. Returns false if the member does not exist. */
  seek(member: Uint8Array, tree: Cursor = this.tree): boolean {
    hashMember(member, this.hashed, this.context.pages.seedsOf(this.#slot));
    return tree.seek(this.hashed, member);
  }

  /** Seeks a member only so that the pages on its path are fetched. See `eachMember`. */
  prefetch(member: Uint8Array, tree: Cursor): void {
    this.seek(member, tree);
  }
}
