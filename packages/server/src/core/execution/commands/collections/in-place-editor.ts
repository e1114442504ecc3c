import { EMPTY_BYTES, LEVEL_3, type Slot } from "../../../base/index.ts";
import { CommandAborted, hasLegacyId, type InPlaceTree, type PageEdit } from "../../../storage/btree/index.ts";
import type { CommandContext } from "../types.ts";
import { CollectionReader } from "./collection-reader.ts";

/**
 * The fast path for writes to a collection. A collection (a hash, for example) is stored in one or more B+trees. This
 * class inserts, removes or updates one element in place, provided that no page has to split or merge. Most commands
 * need nothing more, and so avoid building a `Collection`.
 *
 * When an edit is not possible, the method says so before anything has changed. The caller must then fall back to the
 * slow path, `Collection`.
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
    // A collection's pages are stored under its value id. Version 2 of the storage format (format level 2) could give
    // several collections the same id, and only the slow path repairs that (`btree/value-id.ts`).
    if (hasLegacyId(this.head) && context.level >= LEVEL_3) return false;
    this.#slot = slot;
    this.#key = key;
    this.resetEdits();
    return true;
  }

  /**
   * Builds the edit that inserts a member into a tree that is ordered by the members' hash codes. Call it after a
   * `seek` that did not find the member.
   */
  planInsert(member: Uint8Array, value: Uint8Array, tree: InPlaceTree = this.tree): PageEdit | undefined {
    return tree.planInsert(this.hashed, member, value);
  }

  /** Applies a command's only edit, which changes the element count of the collection's first B+tree by `delta`. */
  applyEdit(edit: PageEdit, delta: number): void {
    this.recordEdit(0, edit, delta);
    this.save();
  }

  /**
   * Counts the recorded edits against the command's work limit, and applies them. The command has changed nothing
   * before this call.
   */
  save(): void {
    if (!this.context.charge(this.changedBytes)) throw new CommandAborted("the command changes too much");
    this.applyPageEdits();
    this.context.editRow?.(this.#slot, this.#key, this.headEdit);
  }
}
