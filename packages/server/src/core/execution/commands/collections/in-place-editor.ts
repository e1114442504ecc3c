import { EMPTY_BYTES, LEVEL_3, type Slot } from "../../../base/index.ts";
import { abortCommand, hasLegacyId, type InPlaceTree, type PageEdit } from "../../../storage/btree/index.ts";
import type { CommandContext } from "../types.ts";
import { CollectionReader } from "./collection-reader.ts";

/**
 * The fast path for writes to a collection. It inserts, removes or updates one element in place, provided that no page
 * has to be split or merged. Most writes need nothing more, and so avoid the allocations of the slow path,
 * `Collection`.
 *
 * A command calls `openForEdit`, seeks the element, gets an edit from a `plan` method, and passes it to `applyEdit`. If
 * `openForEdit` returns false or the `plan` method returns undefined, nothing has changed, and the command must use the
 * slow path.
 */
export class InPlaceEditor extends CollectionReader {
  #slot: Slot = 0 as Slot;
  #key: Uint8Array = EMPTY_BYTES;

  /**
   * Opens the collection at a key for editing. Returns false if the key does not exist, or if the context buffers its
   * writes, as transactions and scripts do.
   */
  openForEdit(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    if (context.editRow === undefined || !this.find(context, slot, key)) return false;
    // Format level 2 could give several collections the same value id. Only the slow path repairs such an id
    // (`btree/value-id.ts`).
    if (hasLegacyId(this.head) && context.level >= LEVEL_3) return false;
    this.#slot = slot;
    this.#key = key;
    this.resetEdits();
    return true;
  }

  /**
   * Plans to insert a member, such as a hash's field, into a tree that is ordered by the members' hash codes. Call it
   * after a `seek` that did not find the member. That `seek` has also computed `hashCode`.
   */
  planInsert(member: Uint8Array, value: Uint8Array, tree: InPlaceTree = this.tree): PageEdit | undefined {
    return tree.planInsert(this.hashCode, member, value);
  }

  /**
   * Applies a command's only edit. The edit must be for tree 0, which holds the collection's elements. `delta` is the
   * change in the number of elements: 1, 0 or -1.
   */
  applyEdit(edit: PageEdit, delta: number): void {
    this.recordEdit(0, edit, delta);
    this.save();
  }

  /**
   * Charges the command for the recorded edits, and applies them to the pages and the head row. The command has
   * changed nothing before this call, so it can still abort if the charge exceeds its limit.
   */
  save(): void {
    if (!this.context.charge(this.changedBytes)) abortCommand();
    this.applyPageEdits();
    this.context.editRow?.(this.#slot, this.#key, this.headEdit);
  }
}
