import { LEVEL_3, type Paging, type Slot } from "../../base/index.ts";
import { idOf, type PageEdit, type UnlinkedPage, unsharedIdOf } from "../../storage/btree/index.ts";
import { RowKind } from "../../storage/store/index.ts";
import { slotFor } from "./slots.ts";
import type { CollectionPages, CommandContext, RowChange } from "./types.ts";

interface ChangedValue {
  readonly slot: Slot;
  /** A page that is null has been deleted. */
  readonly pages: Map<number, Uint8Array | null>;
  readonly unlinked: UnlinkedPage[];
  /** Another changed value with the same id, in another slot. */
  readonly next: ChangedValue | undefined;
  isCommitted: boolean;
}

/** Buffers the page writes of a transaction or a script until it commits. */
export class OverlayPages implements CollectionPages {
  readonly #under: Pick<CommandContext, "pages" | "chargeBuffered">;
  /** False below level 3, where collections with the same id count as one even if they are in different slots. */
  readonly #isBySlot: boolean;
  readonly #changed: Map<number, ChangedValue> = new Map();
  /** The total length of the buffered pages. */
  bytes = 0;

  constructor(under: Pick<CommandContext, "pages" | "chargeBuffered" | "level">) {
    this.#under = under;
    this.#isBySlot = under.level >= LEVEL_3;
  }

  get meter(): CollectionPages["meter"] {
    return this.#under.pages.meter;
  }

  get paging(): Paging {
    return this.#under.pages.paging;
  }

  charge(bytes: number): boolean {
    return this.#under.pages.charge(bytes);
  }

  seedsOf(slot: Slot): readonly [number, number] {
    return this.#under.pages.seedsOf(slot);
  }

  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    return this.#find(slot, valueId)?.pages.get(page) ?? this.#under.pages.page(slot, valueId, page);
  }

  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined {
    return this.#find(slot, valueId)?.pages.get(page) ?? this.#under.pages.peekPage(slot, valueId, page, bytes);
  }

  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined {
    const changed = this.#find(slot, valueId)?.pages.get(page);
    return changed === undefined ? this.#under.pages.hasPage(slot, valueId, page) : changed !== null;
  }

  failOnLostPage(valueId: number): void {
    this.#under.pages.failOnLostPage(valueId);
  }

  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void {
    const { pages } = this.#findOrAdd(slot, valueId);
    const growth = (bytes?.length ?? 0) - (pages.get(page)?.length ?? 0);
    this.bytes += growth;
    this.#under.chargeBuffered?.(growth);
    pages.set(page, bytes);
  }

  editPage(slot: Slot, valueId: number, edit: PageEdit): void {
    // The page is not read again, because the command may have reached its limits.
    const page = this.#find(slot, valueId)?.pages.get(edit.number) ?? edit.page;
    this.putPage(slot, valueId, edit.number, edit.applyToCopy(page));
  }

  unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    const { unlinked } = this.#findOrAdd(slot, valueId);
    for (const page of pages) unlinked.push(page);
  }

  #find(slot: Slot, valueId: number): ChangedValue | undefined {
    let changed = this.#changed.get(valueId);
    while (changed !== undefined && this.#isBySlot && changed.slot !== slot) changed = changed.next;
    return changed;
  }

  #findOrAdd(slot: Slot, valueId: number): ChangedValue {
    let changed = this.#find(slot, valueId);
    if (changed === undefined) {
      changed = { slot, pages: new Map(), unlinked: [], next: this.#changed.get(valueId), isCommitted: false };
      this.#changed.set(valueId, changed);
    }
    return changed;
  }

  allocateValueId(): number {
    return this.#under.pages.allocateValueId();
  }

  random(): number {
    return this.#under.pages.random();
  }

  /**
   * Writes the pages of the values that these rows hold. Any other changed value has been deleted: its new pages exist
   * only here, and its stored pages are freed with the stored head row.
   */
  commit(changes: readonly RowChange[]): void {
    if (this.#changed.size === 0) return;
    const { pages: under } = this.#under;
    for (const { slot, key, row } of changes) {
      if (row === null || row.kind === RowKind.string) continue;
      const id = this.#isBySlot ? unsharedIdOf(row.payload) : idOf(row.payload);
      const changed = this.#changed.has(id) ? this.#find(slotFor(slot, key), id) : undefined;
      if (changed === undefined || changed.isCommitted) continue;
      changed.isCommitted = true;
      for (const [page, bytes] of changed.pages) under.putPage(changed.slot, id, page, bytes);
      under.unlink(changed.slot, id, changed.unlinked);
    }
  }
}
