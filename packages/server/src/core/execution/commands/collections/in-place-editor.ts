import { EMPTY_BYTES, rulesAt, type Slot } from "../../../base/index.ts";
import { abortCommand, hasLegacyId, type InPlaceTree, type PageEdit } from "../../../storage/btree/index.ts";
import type { CommandContext } from "../types.ts";
import { CollectionReader } from "./collection-reader.ts";

/**
 * The fast path for writes to a collection, such as a hash or a set. It inserts, removes or updates one element in
 * place, provided that no page has to be split or merged.
 * Most writes need nothing more. They avoid the slow path (the class `Collection`) and its allocations.
 *
 * A command calls `openForEdit` and seeks the element. It then calls a `plan` method such as `planInsert`, which
 * returns a description of the change (a `PageEdit`), and passes that to `applyEdit`. If `openForEdit` returns
 * false or the `plan` method returns undefined, nothing has changed, and the command must use the slow path.
 *
 * The base class `CollectionReader` provides `find`, `seek` and `tree`. It extends `InPlaceCollection`, which holds the
 * head row (`head`) and the recorded edits.
 */
export class InPlaceEditor extends CollectionReader {
  #slot: Slot = 0 as Slot;
  #key: Uint8Array = EMPTY_BYTES;

  /**
   * Opens the collection at a key for editing. Returns false if the key does not exist. Also returns false in a
   * transaction or script, whose context buffers all writes and therefore has no `editRow`.
   */
  openForEdit(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    if (context.editRow === undefined || !this.find(context, slot, key)) return false;
    // A *legacy id* is a value id that format level 2 has assigned. Because of a bug in that level, another collection
    // may have the same id. The first write at level 3 repairs that, on the slow path (`btree/value-id.ts`).
    if (hasLegacyId(this.head) && rulesAt(context.level).hasUnsharedValueIds) return false;
    this.#slot = slot;
    this.#key = key;
    this.resetEdits();
    return true;
  }

  /**
   * Plans to insert a member, such as a hash's field. The tree must be ordered by the hash codes of its members. Call
   * this after a `seek` that did not find the member, because that `seek` sets the cursor and `this.hashCode`.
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
   * changed nothing before this call, so it can still abort if the charge exceeds its limit. `abortCommand` throws.
   */
  save(): void {
    if (!this.context.charge(this.changedBytes)) abortCommand();
    this.applyPageEdits();
    this.context.editRow?.(this.#slot, this.#key, this.headEdit);
  }
}
