import {
  assert,
  type ByteReader,
  type ByteWriter,
  counterStart,
  databaseOf,
  hashSlotOf,
  type Slot,
} from "../../../base/index.ts";
import { pagesBelow, type UnlinkedPage } from "../../../storage/btree/index.ts";
import { decodeGcItem, encodeGcItem, type GcItem, gcItemName, gcItemSlot } from "./gc-items.ts";

/** One garbage collection step reads at most this many pages. */
const STEP_READS_MAX = 512;
/** A step reads no further page once it has found this many to delete. One page has up to 454 children. */
const STEP_PAGES_MAX = 4_096;

/** The rows that the garbage collector reads and writes. A read returns undefined, and records it, on a cache miss. */
export interface GarbageRows {
  /** Reads a queue item. Only the reads of a garbage collection step are charged. */
  readItem(slot: Slot, name: Uint8Array, isCharged: boolean): Uint8Array | null | undefined;
  /** Writes a queue item, or deletes it if `bytes` is null. */
  putItem(slot: Slot, name: Uint8Array, bytes: Uint8Array | null): void;
  /** Returns null for a page that another value has deleted, which level 2 made possible. */
  readPage(slot: Slot, valueId: number, page: number): Uint8Array | null | undefined;
  deletePage(slot: Slot, valueId: number, page: number): void;
}

/** The items of a queue have the numbers from `first` up to, but not including, `next`. */
interface Queue {
  readonly first: number;
  readonly next: number;
}

/** The work that a step has planned so far. */
interface Step {
  reads: number;
  pages: number;
  hasCacheMiss: boolean;
}

/** What a step is going to do with one item. */
interface ItemPlan {
  readonly pagesToDelete: readonly number[];
  /** The item with the pages that are left for a later step. */
  readonly rest: GcItem;
}

const isFull = ({ reads, pages }: Step): boolean => reads >= STEP_READS_MAX || pages >= STEP_PAGES_MAX;

/**
 * Deletes the pages that no value uses any more, a few thousand at a time.
 *
 * A command that deletes a large value does not visit its pages. It only unlinks the roots of the B+trees, and appends
 * them to a queue. Each step then takes pages from the front of the queue, deletes them, and puts their children in
 * their place. The queue is replicated state, so a replica that installs a snapshot continues the work.
 */
export class PageGarbage {
  /** The bounds of a queue have changed since the owner last stored `encode`'s result and reset this flag. */
  isDirty = false;
  readonly #rows: GarbageRows;
  /** Each physical database has its own queue, which FLUSHDB drops with the database. No queue here is empty. */
  readonly #queues: Map<number, Queue> = new Map();
  /** The slots of the items that each queue has had since it was last empty. A loaded queue has no entry. */
  readonly #slots: Map<number, Set<number>> = new Map();

  constructor(rows: GarbageRows) {
    this.#rows = rows;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  get itemCount(): number {
    return [...this.#queues.values()].reduce((count, { first, next }) => count + next - first, 0);
  }

  /** The hash slots that may have unlinked pages or the queue's own rows. The result differs between replicas. */
  slotsIn(database: number): Iterable<number> | "all" {
    return this.#queues.has(database) ? (this.#slots.get(database) ?? "all") : [];
  }

  add(item: GcItem): void {
    const database = databaseOf(item.slot);
    if (!this.#queues.has(database)) this.#slots.set(database, new Set([hashSlotOf(gcItemSlot(database))]));
    this.#slots.get(database)?.add(hashSlotOf(item.slot));
    const start = counterStart("garbage collection item", 2);
    const { first, next } = this.#queues.get(database) ?? { first: start, next: start };
    this.#rows.putItem(gcItemSlot(database), gcItemName(next), encodeGcItem(item));
    this.#setQueue(database, { first, next: next + 1 });
  }

  /** Returns the items of all queues. Those that are not in memory are left out, and recorded as cache misses. */
  items(): (GcItem & { readonly number: number })[] {
    const items = [];
    for (const [database, { first, next }] of this.#queues) {
      for (let number = first; number < next; number += 1) {
        const bytes = this.#rows.readItem(gcItemSlot(database), gcItemName(number), false);
        if (bytes) items.push({ ...decodeGcItem(bytes), number });
      }
    }
    return items;
  }

  /**
   * Removes the pages from an item because their slot is leaving the shard. The item stays, so the queue has no gap.
   */
  emptyItem(database: number, number: number): void {
    const slot = gcItemSlot(database);
    this.#rows.putItem(slot, gcItemName(number), encodeGcItem({ slot, valueId: 0, pages: [] }));
  }

  /** Drops the queue of a database that has been cleared, or the queues of all databases. */
  clear(database?: number): void {
    // A shard at level 1 has no pages. It must not become dirty, because that level has no system row for the queues.
    if (this.isEmpty) return;
    if (database === undefined) this.#queues.clear();
    else this.#queues.delete(database);
    this.isDirty = true;
  }

  /** Runs one step on the first queue. Returns false, without effect, on a cache miss. */
  runStep(): boolean {
    for (const [database, queue] of this.#queues) return this.#runStepOn(database, queue);
    return true;
  }

  /** Plans the whole step before it deletes anything, because a step that misses a page must have no effect. */
  #runStepOn(database: number, { first, next }: Queue): boolean {
    const itemSlot = gcItemSlot(database);
    const plans: ItemPlan[] = [];
    const step: Step = { reads: 0, pages: 0, hasCacheMiss: false };
    for (let number = first; number < next && !isFull(step); number += 1) {
      const bytes = this.#rows.readItem(itemSlot, gcItemName(number), true);
      assert(bytes !== null, "the garbage collection queue has no gaps");
      step.reads += 1;
      if (bytes === undefined) step.hasCacheMiss = true;
      else plans.push(this.#plan(decodeGcItem(bytes), step));
    }
    if (step.hasCacheMiss) return false;
    for (const [index, { pagesToDelete, rest }] of plans.entries()) {
      for (const page of pagesToDelete) this.#rows.deletePage(rest.slot, rest.valueId, page);
      this.#rows.putItem(itemSlot, gcItemName(first + index), rest.pages.length === 0 ? null : encodeGcItem(rest));
    }
    // Only the last item of a step can be unfinished. It then stays at the front of the queue.
    const isLastUnfinished = plans.at(-1)?.rest.pages.length !== 0;
    this.#setQueue(database, { first: first + plans.length - (isLastUnfinished ? 1 : 0), next });
    return true;
  }

  /** Walks the item's subtrees depth first, until the step is full. */
  #plan({ slot, valueId, pages }: GcItem, step: Step): ItemPlan {
    const stack = [...pages];
    const pagesToDelete: number[] = [];
    while (stack.length > 0) {
      const { page, mayHaveLinks, hasOverflowPages } = stack.at(-1) as UnlinkedPage;
      if (mayHaveLinks && isFull(step)) break;
      stack.pop();
      pagesToDelete.push(page);
      step.pages += 1;
      if (!mayHaveLinks) continue;
      step.reads += 1;
      const bytes = this.#rows.readPage(slot, valueId, page);
      if (bytes === undefined) step.hasCacheMiss = true;
      else if (bytes !== null) stack.push(...pagesBelow(bytes, hasOverflowPages));
    }
    return { pagesToDelete, rest: { slot, valueId, pages: stack } };
  }

  #setQueue(database: number, queue: Queue): void {
    if (queue.first < queue.next) this.#queues.set(database, queue);
    else this.#queues.delete(database);
    this.isDirty = true;
  }

  /** Writes the bounds of the queues. The items are rows of their own. */
  encode(out: ByteWriter): void {
    for (const [database, { first, next }] of this.#queues) {
      out.u16(database);
      out.u64(first);
      out.u64(next);
    }
  }

  /** Reads what `encode` has written, up to the end of the input. */
  load(input: ByteReader): void {
    while (input.remaining > 0) this.#queues.set(input.u16(), { first: input.u64(), next: input.u64() });
  }
}
