import type { Slot } from "../../../../base/index.ts";
import { type Cursor, hashMember, InPlaceCollection, type InPlaceTree } from "../../../../storage/btree/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import type { CommandContext } from "../../types.ts";
import { rowOf } from "./collection.ts";
import { type CollectionType, HASH_BYTES } from "./types.ts";

const readers: CollectionReader[] = [];

/**
 * Each reader refers to the context of its last command, and so keeps a whole node in memory. A thread that runs one
 * node after another calls this function, between commands, to release the earlier ones.
 */
export function closeCollectionReaders(): void {
  for (const reader of readers) reader.close();
}

/**
 * The fast path for reads of a collection. One instance is reused for all commands on its type, and refers to the
 * collection that `find` has opened last.
 *
 * Every instance is also an `InPlaceEditor`, even if it only reads. The shared code then sees only four concrete
 * classes, which is the most that V8's polymorphic inline caches handle.
 */
export abstract class CollectionReader extends InPlaceCollection {
  readonly type: CollectionType;
  /** The collection's first tree, whose element count is the size of the collection. */
  readonly tree: InPlaceTree;
  /** The hash code of the member that was last passed to `seek`. */
  protected readonly hashCode: Uint8Array = new Uint8Array(HASH_BYTES);
  #context: CommandContext | undefined;
  protected keySlot: Slot = 0 as Slot;

  constructor(type: CollectionType) {
    super(type.shapes);
    this.type = type;
    this.tree = this.trees[0] as InPlaceTree;
    readers.push(this);
  }

  override close(): void {
    super.close();
    this.#context = undefined;
  }

  get context(): CommandContext {
    return this.#context as CommandContext;
  }

  /** Opens the collection at a key. Returns false if the key does not exist. */
  find(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    const row = rowOf(context, slot, key, this.type);
    if (row === null) return false;
    this.#context = context;
    this.keySlot = slotFor(slot, key);
    this.open(row.payload, context.pages, this.keySlot);
    return true;
  }

  /** Returns the number of elements of the collection at a key. */
  count(context: CommandContext, slot: Slot, key: Uint8Array): number {
    return this.find(context, slot, key) ? this.tree.count : 0;
  }

  /**
   * Moves the cursor to a member, in a tree that is ordered by hash codes. Returns false if the member does not exist.
   */
  seek(member: Uint8Array, tree: Cursor = this.tree): boolean {
    hashMember(member, this.hashCode, this.context.pages.seedsOf(this.keySlot));
    return tree.seek(this.hashCode, member);
  }

  /** Seeks a member only so that its missing pages are queued for fetching. See `forEachWithPrefetch`. */
  prefetch(member: Uint8Array): void {
    this.seek(member);
  }
}
