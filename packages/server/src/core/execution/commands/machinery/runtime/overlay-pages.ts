import { type Paging, rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { idOf, type PageEdit, type UnlinkedPage, unsharedIdOf } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import type { CollectionPages, CommandContext, RowChange } from "../../types.ts";
import { slotFor } from "../arguments/slots.ts";
import { type PageWrites, putPages, stagePages } from "./page-writes.ts";

/** A command on one element reads fewer pages than this, and the fixed charge of a command covers them. */
const FREE_READS_PER_COMMAND = 32;
/** The work of each further read of a buffered page, which is that of reading a stored page again. */
const BUFFERED_READ_WORK_BYTES = 512;

interface ChangedValue extends PageWrites {
  readonly pages: Map<number, Uint8Array | null>;
  readonly unlinked: UnlinkedPage[];
  /** Another changed value with the same id, in another slot. */
  readonly next: ChangedValue | undefined;
  isCommitted: boolean;
}

/** Buffers the page writes of a transaction or a script until it commits. */
export class OverlayPages implements CollectionPages {
  readonly keepsPages = true;
  readonly #base: Pick<CommandContext, "pages" | "chargeBuffered">;
  /** True if a collection is identified by its slot and its value id. Below format level 3, only the id counts. */
  readonly #isBySlot: boolean;
  readonly #changed: Map<number, ChangedValue> = new Map();
  readonly #chargesForReads: boolean;
  #freeReadsLeft: number = FREE_READS_PER_COMMAND;
  /** The total length of the buffered pages. */
  bytes = 0;

  constructor(base: Pick<CommandContext, "pages" | "chargeBuffered" | "level">) {
    this.#base = base;
    this.#isBySlot = rulesAt(base.level).scopesValueIdsBySlot;
    this.#chargesForReads = rulesAt(base.level).chargesForBufferedPages;
  }

  beginCommand(): void {
    this.#freeReadsLeft = FREE_READS_PER_COMMAND;
    this.#base.pages.beginCommand?.();
  }

  get meter(): CollectionPages["meter"] {
    return this.#base.pages.meter;
  }

  get paging(): Paging {
    return this.#base.pages.paging;
  }

  charge(bytes: number): boolean {
    return this.#base.pages.charge(bytes);
  }

  seedsOf(slot: Slot): readonly [number, number] {
    return this.#base.pages.seedsOf(slot);
  }

  page(slot: Slot, valueId: number, page: number): Uint8Array | undefined {
    const buffered = this.#find(slot, valueId)?.pages.get(page);
    if (!buffered) return this.#base.pages.page(slot, valueId, page);
    this.#freeReadsLeft -= 1;
    if (this.#freeReadsLeft >= 0) return buffered;
    if (this.#chargesForReads) return this.charge(BUFFERED_READ_WORK_BYTES) ? buffered : undefined;
    this.meter?.add(BUFFERED_READ_WORK_BYTES);
    return buffered;
  }

  peekPage(slot: Slot, valueId: number, page: number, bytes: number): Uint8Array | undefined {
    return this.#find(slot, valueId)?.pages.get(page) ?? this.#base.pages.peekPage(slot, valueId, page, bytes);
  }

  hasPage(slot: Slot, valueId: number, page: number): boolean | undefined {
    const changed = this.#find(slot, valueId)?.pages.get(page);
    return changed === undefined ? this.#base.pages.hasPage(slot, valueId, page) : changed !== null;
  }

  isPageFree(slot: Slot, valueId: number, page: number): boolean | undefined {
    const changed = this.#find(slot, valueId)?.pages.get(page);
    return changed === undefined ? this.#base.pages.isPageFree(slot, valueId, page) : changed === null;
  }

  failOnLostPage(valueId: number): void {
    this.#base.pages.failOnLostPage(valueId);
  }

  putPage(slot: Slot, valueId: number, page: number, bytes: Uint8Array | null): void {
    const { pages } = this.#findOrAdd(slot, valueId);
    const growth = (bytes?.length ?? 0) - (pages.get(page)?.length ?? 0);
    this.bytes += growth;
    this.#base.chargeBuffered?.(growth);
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
      const next = this.#changed.get(valueId);
      changed = { slot, valueId, pages: new Map(), staged: undefined, unlinked: [], next, isCommitted: false };
      this.#changed.set(valueId, changed);
    }
    return changed;
  }

  allocateValueId(): number {
    return this.#base.pages.allocateValueId();
  }

  random(): number {
    return this.#base.pages.random();
  }

  #changedValueOf({ slot, key, row }: RowChange): ChangedValue | undefined {
    if (row === null || row.kind === RowKind.string) return undefined;
    const id = this.#isBySlot ? unsharedIdOf(row.payload) : idOf(row.payload);
    return this.#changed.has(id) ? this.#find(slotFor(slot, key), id) : undefined;
  }

  /** Makes `commit` with the same changes cheaper. No page may change in between. */
  *stage(changes: readonly RowChange[]): Steps {
    for (const change of changes) {
      const changed = this.#changedValueOf(change);
      if (changed !== undefined && changed.staged === undefined) yield* stagePages(this.#base.pages, changed);
    }
  }

  /**
   * Writes the buffered pages of the values that these rows hold. Any other value with buffered pages has been deleted
   * by the transaction. Its new pages are simply dropped, and its stored pages are freed with its stored head row.
   */
  commit(changes: readonly RowChange[]): void {
    if (this.#changed.size === 0) return;
    const { pages: base } = this.#base;
    for (const change of changes) {
      const changed = this.#changedValueOf(change);
      if (changed === undefined || changed.isCommitted) continue;
      changed.isCommitted = true;
      putPages(base, changed);
      base.unlink(changed.slot, changed.valueId, changed.unlinked);
    }
  }
}
