import { assert, EMPTY_BYTES, rulesAt, type Slot } from "../../../../base/index.ts";
import { abortCommand, hasLegacyId, type PageEdit } from "../../../../storage/btree/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import { bulk } from "../../machinery/replies/replies.ts";
import { type CommandContext, NIL, type Reply } from "../../types.ts";
import { arg } from "./arguments.ts";
import { ELEMENTS_MAX, rowOf } from "./collection.ts";
import { CollectionReader } from "./collection-reader.ts";

type Args = readonly Uint8Array[];

/**
 * Runs `change` on the collection whose key is the first argument, and passes `args` and `input` on, so that it needs
 * no closure. `change` may run twice, and must affect nothing but the collection. `isSimple` says that the command has
 * its plain form for one element. If the key does not exist, the reply is `ifMissing`, or else the collection is new.
 */
export type Edit<Target, Input = undefined> = (
  context: CommandContext,
  slot: Slot,
  args: Args,
  isSimple: boolean,
  change: (target: Target, args: Args, input: Input) => Reply,
  input: Input,
  ifMissing?: Reply,
) => Reply;

/**
 * Returns the `Edit` of a collection type. It tries a simple change on `editor`, and repeats it on the slow path if the
 * editor refuses. The paths charge differently, so this choice and its lookups are part of a format level.
 */
export function defineEdit<Fast extends InPlaceEditor, Slow, Input = undefined>(
  editor: Fast,
  open: (context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) => Slow,
  fitsInPlace?: (input: Input) => boolean,
): Edit<Fast | Slow, Input> {
  return (context, slot, args, isSimple, change, input, ifMissing) => {
    const key = arg(args, 0);
    if (isSimple && editor.openForEdit(context, slot, key) && fitsInPlace?.(input) !== false) {
      const reply = change(editor, args, input);
      if (!editor.hasRefused) return reply;
    }
    const row = rowOf(context, slot, key, editor.type);
    return row === null && ifMissing !== undefined ? ifMissing : change(open(context, slot, key, row), args, input);
  };
}

/**
 * The fast path for writes to a collection, such as a hash or a set. It inserts, removes or updates one element in
 * place, provided that no page has to be split or merged.
 * Most writes need nothing more. They avoid the slow path (the class `Collection`) and its allocations.
 *
 * Its methods match those of the slow path. If it cannot make a change, it sets `hasRefused`. `save` then does nothing,
 * and `defineEdit` discards the reply.
 *
 * The base class `CollectionReader` provides `find`, `seek` and `tree`. It extends `InPlaceCollection`, which holds the
 * head row (`head`) and the recorded edits.
 */
export class InPlaceEditor extends CollectionReader {
  #slot: Slot = 0 as Slot;
  #key: Uint8Array = EMPTY_BYTES;
  isChanged = false;
  hasRefused = false;

  /**
   * Opens the collection at a key for editing. Returns false if the key does not exist. Also returns false in a
   * transaction or script, whose context buffers all writes and therefore has no `editRow`.
   */
  openForEdit(context: CommandContext, slot: Slot, key: Uint8Array): boolean {
    if (context.editRow === undefined || !this.find(context, slot, key)) return false;
    // A *legacy id* is a value id that format level 2 has assigned. Because of a bug in that level, another collection
    // may have the same id. The first write at level 3 repairs that, on the slow path (`btree/value-id.ts`).
    if (hasLegacyId(this.head) && rulesAt(context.level).hasUnsharedValueIds) return false;
    if (this.tree.count >= ELEMENTS_MAX && rulesAt(context.level).limitsElementCount) return false;
    this.#slot = slot;
    this.#key = key;
    this.isChanged = false;
    this.hasRefused = false;
    this.resetEdits();
    return true;
  }

  /** Works like `recordEdit`, but refuses the change and returns false if the tree could not plan the edit. */
  protected record(treeNumber: number, edit: PageEdit | undefined, delta: number): boolean {
    this.isChanged = true;
    if (edit === undefined) this.hasRefused = true;
    else this.recordEdit(treeNumber, edit, delta);
    return edit !== undefined;
  }

  expectChanges(count: number): void {
    assert(count === 1, "only one element is changed in place");
  }

  /** Inserts a member. Call it after a `seek` that did not find the member, which sets the cursor and `hashCode`. */
  insert(member: Uint8Array, value: Uint8Array): void {
    this.record(0, this.tree.planInsert(this.hashCode, member, value), 1);
  }

  insertAt(index: number, element: Uint8Array): void {
    this.tree.seekAt(index);
    this.record(0, this.tree.planInsert(EMPTY_BYTES, EMPTY_BYTES, element), 1);
  }

  /** Removes the element at the cursor. */
  remove(_member?: Uint8Array): void {
    this.record(0, this.tree.planRemove(), -1);
  }

  pop(side: "left" | "right"): Reply {
    this.tree.seekAt(side === "left" ? 0 : this.tree.count - 1);
    this.remove();
    if (this.hasRefused) return NIL;
    const element = this.tree.stableValue;
    const { pops } = this.context;
    pops?.onPop(this.keySlot, this.#key, { kind: this.type.kind, isLast: side === "right" }, element, this.tree.count);
    return bulk(element);
  }

  /**
   * Charges the command for the recorded edits, and applies them to the pages and the head row. The command has
   * changed nothing before this call, so it can still abort if the charge exceeds its limit. `abortCommand` throws.
   */
  save(): void {
    if (this.hasRefused) return;
    if (!this.context.charge(this.changedBytes)) abortCommand();
    this.applyPageEdits();
    this.context.editRow?.(this.#slot, this.#key, this.headEdit);
  }
}
