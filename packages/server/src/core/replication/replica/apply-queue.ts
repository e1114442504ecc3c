import { coverageProbe, type Index, PREFETCH_ENTRIES, SherdError } from "../../base/index.ts";
import { type KeysToList, type StateMachine } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import type { FetchPriority, Keyspace, Pins, RowToFetch, Store } from "../../storage/store/index.ts";
import { listKeys } from "./all-keys.ts";
import type { CommittedEntries } from "./committed-entries.ts";

/**
 * The rows of one look-ahead are fetched up to this size. Those of earlier ones stay pinned up to this size and number.
 * That is a small part of even the smallest row cache, so they displace few rows that are in use.
 */
const LOOK_AHEAD_BYTES_MAX: number = 4 * 1024 * 1024;
const PINNED_LOOK_AHEADS_MAX = 16;
/**
 * At most this many rows are prefetched for entries that have not been applied. A follower can fall behind by millions
 * of keys. Prefetching all of them would exhaust its memory, and delay the reads for the current entry.
 */
export const PREFETCHED_ROWS_MAX = 16_384;

/** Rows that are being fetched, and then stay pinned for as long as they are needed. */
interface PinnedRows {
  readonly pins: Pins[];
  /** The fetches in flight. */
  waiting: number;
  /** The rows are no longer needed. */
  isReleased: boolean;
}

interface PrefetchedRows extends PinnedRows {
  count: number;
}

interface LookAheadRows {
  readonly pins: Pins;
  readonly bytes: number;
  /** The last entry that the look-ahead has run. */
  readonly lastIndex: Index;
}

const noPinnedRows = (): PinnedRows => ({ pins: [], waiting: 0, isReleased: false });

/**
 * The committed entries in order, and the rows that must be fetched to apply them.
 *
 * The rows that are fetched for a command stay pinned in the cache until the command is done, and so do those that it
 * reads after that. Without pins, two rows that do not fit into the cache together would evict each other for ever.
 *
 * After a cache miss, the rows of the next entries are prefetched as soon as those entries are appended, so that
 * reading overlaps with replication. As long as there is no cache miss, entries are not decoded in advance.
 */
export class ApplyQueue {
  readonly #entries: CommittedEntries;
  readonly #store: Pick<Store, "scanKeys">;
  readonly #keyspace: Keyspace;
  readonly #stateMachine: StateMachine;
  readonly #onRowsReady: () => void;
  /** The rows that were fetched when their entries were appended, by index. */
  readonly #prefetched: Map<Index, PrefetchedRows> = new Map();
  #prefetchedCount = 0;
  /** The rows of the current command. */
  #commandRows: PinnedRows = noPinnedRows();
  /** The rows of recent look-aheads, oldest first. */
  #lookAheads: LookAheadRows[] = [];
  /** How many more appended entries are decoded for prefetching. */
  #entriesToPrefetch = 0;

  /** `ready` is called when the rows that the current command waits for have arrived. */
  constructor(
    entries: CommittedEntries,
    store: Pick<Store, "scanKeys">,
    keyspace: Keyspace,
    stateMachine: StateMachine,
    ready: () => void,
  ) {
    this.#entries = entries;
    this.#store = store;
    this.#keyspace = keyspace;
    this.#stateMachine = stateMachine;
    this.#onRowsReady = ready;
  }

  /** The entries that have not been applied completely. */
  get length(): number {
    return this.#entries.length;
  }

  /** There were cache misses recently, so applying runs at the speed of the engine. */
  get hasRecentMisses(): boolean {
    return this.#entriesToPrefetch > 0;
  }

  /**
   * Prefetches the rows of an entry that was appended to the local log. The entry is not committed and may still be
   * replaced. Behind a backlog, its rows would stay pinned for too long.
   */
  prefetch(entry: Entry): void {
    if (this.#entriesToPrefetch === 0 || entry.kind !== EntryKind.normal || entry.data.length === 0) return;
    const room = PREFETCHED_ROWS_MAX - this.#prefetchedCount;
    if (room === 0 || this.#entries.backlogLength > 0) return;
    this.#entriesToPrefetch -= 1;
    try {
      const rows = this.#stateMachine.rowsToPrefetch(entry).slice(0, room);
      if (rows.length === 0) return;
      this.#entriesToPrefetch = PREFETCH_ENTRIES;
      const pinned = this.#prefetched.get(entry.index) ?? { ...noPinnedRows(), count: 0 };
      this.#prefetched.set(entry.index, pinned);
      pinned.count += rows.length;
      this.#prefetchedCount += rows.length;
      this.#fetch(pinned, rows, "ahead");
    } catch (error) {
      // An entry that cannot be decoded may never be committed. If it is, applying it stops the replica.
      if (!(error instanceof SherdError)) throw error;
    }
  }

  /** The entry to apply or continue. Returns undefined if there is none, or if it or its rows are being read. */
  next(): Entry | undefined {
    return this.#commandRows.waiting > 0 ? undefined : this.#entries.first;
  }

  /** Runs the current command. If that has waited for rows, all that it reads stays pinned until it is done. */
  run<Result>(apply: () => Result): Result {
    const { pins } = this.#commandRows;
    return pins.length === 0 ? apply() : this.#keyspace.pinningReads(pins, apply);
  }

  /** Fetches and pins further rows for the current command. */
  wait(rows: readonly RowToFetch[]): void {
    coverageProbe("replica: command waits for its rows");
    if (this.#commandRows.pins.length > 0) coverageProbe("replica: command waits for its rows again");
    this.#entriesToPrefetch = PREFETCH_ENTRIES;
    this.#fetch(this.#commandRows, rows, "now");
  }

  /**
   * Fetches the rows that later commands will probably need. The current command waits for them too, because the next
   * one would otherwise miss a row that is on its way, and start another look-ahead. The rows stay pinned until the entry
   * `lastIndex` is applied, so that the pages of one level are still there when those of the next have arrived.
   */
  waitForLater(rows: readonly RowToFetch[], lastIndex: Index): void {
    const waiter = this.#commandRows;
    const budget = { bytesLeft: LOOK_AHEAD_BYTES_MAX };
    const arrived = (pins: Pins): void => {
      waiter.waiting -= 1;
      if (waiter.isReleased) return pins.release();
      const pinned = this.#lookAheads;
      let bytes = pinned.reduce((sum, earlier) => sum + earlier.bytes, 0);
      while (bytes > LOOK_AHEAD_BYTES_MAX || pinned.length >= PINNED_LOOK_AHEADS_MAX) {
        const oldest = pinned.shift() as LookAheadRows;
        oldest.pins.release();
        bytes -= oldest.bytes;
      }
      pinned.push({ pins, bytes: LOOK_AHEAD_BYTES_MAX - budget.bytesLeft, lastIndex });
      this.#onRowsReady();
    };
    waiter.waiting += 1;
    this.#keyspace.fetch(rows, arrived, "now", budget);
  }

  #releaseLookAheads(throughIndex: number): void {
    for (const { pins, lastIndex } of this.#lookAheads) if (lastIndex <= throughIndex) pins.release();
    this.#lookAheads = this.#lookAheads.filter(({ lastIndex }) => lastIndex > throughIndex);
  }

  /** Whether the rows that were requested when the entry was appended are still on their way. */
  isPrefetching(entry: Entry): boolean {
    return this.#prefetched.size > 0 && (this.#prefetched.get(entry.index)?.waiting ?? 0) > 0;
  }

  /** Lists keys for the current command. Nothing is applied meanwhile. */
  waitForKeys(wanted: KeysToList): void {
    coverageProbe("replica: command waits for all keys");
    const pinned = this.#commandRows;
    pinned.waiting += 1;
    const options = {
      wanted,
      withExpiries: this.#stateMachine.keyspace.expiringKeys > 0,
      isOver: () => pinned.isReleased,
    };
    listKeys(this.#store, this.#keyspace, options, (list) => {
      pinned.waiting -= 1;
      this.#stateMachine.provideKeyList(list);
      this.#onRowsReady();
    });
  }

  /** The current command is done, so its rows are unpinned. */
  onCommandApplied(): void {
    if (this.#commandRows.pins.length === 0) return;
    release(this.#commandRows);
    this.#commandRows = noPinnedRows();
  }

  /** The entry that `next` returned has been applied completely. */
  applied(index: Index): void {
    this.onCommandApplied();
    if (this.#lookAheads.length > 0) this.#releaseLookAheads(index);
    const ahead = this.#prefetched.get(index);
    if (ahead !== undefined) {
      release(ahead);
      this.#prefetched.delete(index);
      this.#prefetchedCount -= ahead.count;
    }
    this.#entries.shift();
  }

  /** Unpins all rows, because the state is replaced or the replica stops. */
  close(): void {
    for (const pinned of this.#prefetched.values()) release(pinned);
    this.#prefetched.clear();
    this.#prefetchedCount = 0;
    this.#releaseLookAheads(Number.POSITIVE_INFINITY);
    release(this.#commandRows);
    this.#commandRows = noPinnedRows();
  }

  #fetch(pinned: PinnedRows, rows: readonly RowToFetch[], urgency: FetchPriority): void {
    pinned.waiting += 1;
    const arrived = (pins: Pins): void => {
      pinned.waiting -= 1;
      if (pinned.isReleased) return pins.release();
      pinned.pins.push(pins);
      if (pinned === this.#commandRows) this.#onRowsReady();
    };
    this.#keyspace.fetch(rows, arrived, urgency);
  }
}

function release(pinned: PinnedRows): void {
  pinned.isReleased = true;
  for (const pins of pinned.pins) pins.release();
}
