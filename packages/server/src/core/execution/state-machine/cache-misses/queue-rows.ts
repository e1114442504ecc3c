import { latin1Bytes, type Slot, withDatabaseNumber } from "../../../base/index.ts";
import { idOf, pagesBelow, topPagesOf } from "../../../storage/btree/index.ts";
import { RowKind, type RowToFetch } from "../../../storage/store/index.ts";
import { ABORTED, OK, peekQueue, type QueueEnd, runHandler, slotOfKey } from "../../commands/index.ts";
import { fillPageName, PAGE_NAME_BYTES } from "../pages/page-names.ts";
import type { RowContext } from "../rows/row-context.ts";
import type { CommandState } from "../running/command-state.ts";
import type { KeyPattern } from "./key-patterns.ts";
import { beginAtPresent } from "./read-only-context.ts";

/** A longer element is a job itself, and not the id of one. */
export const ID_BYTES_MAX = 128;
/** A consumer probably reads only part of a value that has more pages than this. */
const PAGES_PER_KEY_MAX = 32;

export interface NextElements {
  readonly count: number;
  /** Those of the elements that may be ids. */
  readonly ids: readonly string[];
}

/** Finds the rows of a queue's next jobs that are not in memory. Call its methods between commands. */
export class QueueRows {
  readonly #state: CommandState;
  readonly #context: RowContext;
  readonly #pageName: Uint8Array = new Uint8Array(PAGE_NAME_BYTES);

  /** `context` must be read-only. */
  constructor(state: CommandState, context: RowContext) {
    this.#state = state;
    this.#context = context;
  }

  /** Returns the elements that will be popped after `from` and until `to` others, or the missing rows of the queue. */
  nextElements(queue: QueueEnd, from: number, to: number, bytesMax: number): NextElements | RowToFetch[] {
    const context = this.#context;
    const next = { count: 0, ids: [] as string[] };
    let bytes = 0;
    const visit = (element: Uint8Array): boolean => {
      if (element.length <= ID_BYTES_MAX) next.ids.push(context.latin1(element));
      next.count += 1;
      bytes += element.length;
      return bytes < bytesMax;
    };
    const peek = (): typeof OK => {
      peekQueue(context, queue, [from, to], bytesMax, visit);
      return OK;
    };
    beginAtPresent(context, this.#state);
    // Without a cache miss, an abort or an error means that the key has moved or has another type now.
    return runHandler(peek, context, queue.slot, []) === ABORTED && context.hasCacheMiss ? context.missingRows : next;
  }

  /**
   * Adds the next missing rows of the key that `pattern` derives from `id`: its head row, or pages whose parents are in
   * memory. Each call starts at the head row, because the value may have changed since the last one.
   */
  addMissingRows({ database, prefix, suffix }: KeyPattern, id: string, rows: RowToFetch[]): void {
    const { keyspace, ownership } = this.#state;
    const key = prefix + id + suffix;
    const bytes = latin1Bytes(key);
    const slot = withDatabaseNumber(database, slotOfKey(bytes));
    // The pages of a moving slot need not match their head rows.
    if (ownership.excludes(slot)) return;
    const row = keyspace.cachedRow(slot, bytes);
    if (row === undefined) rows.push({ slot, key });
    else if (row !== null && row.kind !== RowKind.string) this.#addMissingPages(slot, row.payload, rows);
  }

  #addMissingPages(slot: Slot, head: Uint8Array, rows: RowToFetch[]): void {
    const pages = topPagesOf(head);
    for (let at = 0; at < pages.length && pages.length <= PAGES_PER_KEY_MAX; at += 1) {
      const { page, mayHaveLinks, hasOverflowPages } = pages[at] as (typeof pages)[number];
      const name = fillPageName(this.#pageName, idOf(head), page);
      const cached = this.#state.keyspace.cachedPage(slot, name);
      if (cached === undefined) rows.push({ slot, key: this.#context.latin1(name), isPage: true });
      else if (cached !== null && mayHaveLinks) pages.push(...pagesBelow(cached, hasOverflowPages));
    }
  }
}
