import { LEVEL_3, type Slot } from "../../base/index.ts";
import { exclusiveIdOf, idOf, type PageEdit, type UnlinkedPage } from "../../storage/btree/index.ts";
import { RowKind } from "../../storage/store/index.ts";
import { slotFor } from "./slots.ts";
import type { CollectionPages, CommandContext, RowChange } from "./types.ts";

interface ChangedValue {
  readonly slot: Slot;
  /** A page that is null has been deleted. */
  readonly pages: Map<number, Uint8Array | null>;
  readonly cut: UnlinkedPage[];
  /** Another changed value with the same id, in another slot. */
  readonly next: ChangedValue | undefined;
  isCommitted: boolean;
}

/** Buffers the page writes of a transaction or a script until it commits. */
export class OverlayValues implements CollectionPages {
  readonly #under: Pick<CommandContext, "values">;
  /** False below level 3, where collections with the same id count as one even if they are in different slots. */
  readonly #isBySlot: boolean;
  readonly #changed: Map<number, ChangedValue> = new Map();

  constructor(under: Pick<CommandContext, "values" | "level">) {
    this.#under = under;
    this.#isBySlot = under.level >= LEVEL_3;
  }

  get seeds(): readonly [number, number] {
    return this.#under.values.seeds;
  }

  page(slot: Slot, value: number, page: number): Uint8Array | undefined {
    return this.#find(slot, value)?.pages.get(page) ?? this.#under.values.page(slot, value, page);
  }

  peekPage(slot: Slot, value: number, page: number, bytes: number): Uint8Array | undefined {
    return this.#find(slot, value)?.pages.get(page) ?? this.#under.values.peekPage(slot, value, page, bytes);
  }

  hasPage(slot: Slot, value: number, page: number): boolean | undefined {
    const changed = this.#find(slot, value)?.pages.get(page);
    return changed === undefined ? this.#under.values.hasPage(slot, value, page) : changed !== null;
  }

  failOnLostPage(value: number): void {
    this.#under.values.failOnLostPage(value);
  }

  putPage(slot: Slot, value: number, page: number, bytes: Uint8Array | null): void {
    this.#findOrAdd(slot, value).pages.set(page, bytes);
  }

  editPage(slot: Slot, value: number, edit: PageEdit): void {
    // The page is not read again, because the command may have reached its limits.
    const page = this.#find(slot, value)?.pages.get(edit.number) ?? edit.page;
    this.putPage(slot, value, edit.number, edit.applyToCopy(page));
  }

  unlink(slot: Slot, value: number, pages: readonly UnlinkedPage[]): void {
    this.#findOrAdd(slot, value).cut.push(...pages);
  }

  #find(slot: Slot, value: number): ChangedValue | undefined {
    let changed = this.#changed.get(value);
    while (changed !== undefined && this.#isBySlot && changed.slot !== slot) changed = changed.next;
    return changed;
  }

  #findOrAdd(slot: Slot, value: number): ChangedValue {
    let changed = this.#find(slot, value);
    if (changed === undefined) {
      changed = { slot, pages: new Map(), cut: [], next: this.#changed.get(value), isCommitted: false };
      this.#changed.set(value, changed);
    }
    return changed;
  }

  newValue(): number {
    return this.#under.values.newValue();
  }

  random(): number {
    return this.#under.values.random();
  }

  /**
   * Writes the pages of the values that these rows hold. Any other changed value has been deleted: its new pages exist
   * only here, and its stored pages are freed with the stored head row.
   */
  commit(changes: readonly RowChange[]): void {
    if (this.#changed.size === 0) return;
    const { values: under } = this.#under;
    for (const { slot, key, row } of changes) {
      if (row === null || row.kind === RowKind.string) continue;
      const id = this.#isBySlot ? exclusiveIdOf(row.payload) : idOf(row.payload);
      const changed = this.#changed.has(id) ? this.#find(slotFor(slot, key), id) : undefined;
      if (changed === undefined || changed.isCommitted) continue;
      changed.isCommitted = true;
      for (const [page, bytes] of changed.pages) under.putPage(changed.slot, id, page, bytes);
      under.unlink(changed.slot, id, changed.cut);
    }
  }
}
