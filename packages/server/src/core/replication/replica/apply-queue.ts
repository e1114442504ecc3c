import { type Index, mark, PREFETCH_ENTRIES, SherdError } from "../../base/index.ts";
import type { StateMachine } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import type { FetchUrgency, Keyspace, Pins, RowNeed, Store } from "../../storage/store/index.ts";
import { readAllKeys } from "./all-keys.ts";

/** Rows that are being fetched, and then stay pinned for as long as they are needed. */
interface Held {
  readonly pins: Pins[];
  /** The fetches in flight. */
  waiting: number;
  /** The rows are no longer needed. */
  over: boolean;
}

const nobodys = (): Held => ({ pins: [], waiting: 0, over: false });

/**
 * The committed entries in order, and the rows that must be fetched to apply them. The rows that a command needed from
 * the engine stay pinned until the command is done. Its other rows may be evicted meanwhile, and are then fetched and
 * pinned too. Without pins, two rows that do not fit into the cache together would evict each other for ever.
 *
 * After a cache miss, the rows of the next entries are prefetched as soon as those entries are appended, so that
 * reading overlaps with replication. As long as there is no cache miss, entries are not decoded in advance.
 */
export class ApplyQueue {
  readonly #store: Pick<Store, "keys">;
  readonly #space: Keyspace;
  readonly #machine: StateMachine;
  readonly #ready: () => void;
  /** The rows that were fetched when their entries were appended, by index. */
  readonly #ahead: Map<Index, Held> = new Map();
  /** The rows of the current command. */
  #missed: Held = nobodys();
  /** How many more appended entries are decoded for prefetching. */
  #looks = 0;
  #entries: Entry[] = [];
  #head = 0;

  /** `ready` is called when the rows that the current command waits for have arrived. */
  constructor(store: Pick<Store, "keys">, space: Keyspace, machine: StateMachine, ready: () => void) {
    this.#store = store;
    this.#space = space;
    this.#machine = machine;
    this.#ready = ready;
  }

  /** The entries that have not been applied completely. */
  get length(): number {
    return this.#entries.length - this.#head;
  }

  /** There were cache misses recently, so applying runs at the speed of the engine. */
  get misses(): boolean {
    return this.#looks > 0;
  }

  /**
   * Prefetches the rows of an entry that was appended to the local log. The entry is not committed and may still be
   * replaced.
   */
  prefetch(entry: Entry): void {
    if (this.#looks === 0 || entry.kind !== EntryKind.normal || entry.data.length === 0) return;
    this.#looks -= 1;
    try {
      const rows = this.#machine.ahead(entry);
      if (rows.length === 0) return;
      this.#looks = PREFETCH_ENTRIES;
      const held = this.#ahead.get(entry.index) ?? nobodys();
      this.#ahead.set(entry.index, held);
      this.#fetch(held, rows, "ahead");
    } catch (error) {
      // An entry that cannot be decoded may never be committed. If it is, applying it stops the replica.
      if (!(error instanceof SherdError)) throw error;
    }
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /** The entry to apply or continue. Returns undefined if there is none, or if its next command waits for rows. */
  next(): Entry | undefined {
    return this.#missed.waiting > 0 ? undefined : this.#entries[this.#head];
  }

  /** Fetches and pins further rows for the current command. */
  wait(rows: readonly RowNeed[]): void {
    mark("replica: command waits for its rows");
    if (this.#missed.pins.length > 0) mark("replica: command waits for its rows again");
    this.#looks = PREFETCH_ENTRIES;
    this.#fetch(this.#missed, rows, "now");
  }

  /**
   * Reads all keys of a database for the current command. `database` is the number that the store uses. Nothing is
   * applied meanwhile.
   */
  waitForKeys(database: number): void {
    mark("replica: command waits for all keys");
    const held = this.#missed;
    held.waiting += 1;
    const wanted = { database, endings: this.#machine.keyspace.expiringKeys > 0, isOver: () => held.over };
    readAllKeys(this.#store, this.#space, wanted, (keys) => {
      held.waiting -= 1;
      this.#machine.takeKeys(database, keys);
      this.#ready();
    });
  }

  /** The command that missed rows is done, so its pins are released. */
  progressed(): void {
    if (this.#missed.pins.length === 0) return;
    release(this.#missed);
    this.#missed = nobodys();
  }

  /** The entry that `next` returned has been applied completely. */
  applied(index: Index): void {
    this.progressed();
    const ahead = this.#ahead.get(index);
    if (ahead !== undefined) {
      release(ahead);
      this.#ahead.delete(index);
    }
    this.#head += 1;
    if (this.#head === this.#entries.length) {
      this.#entries = [];
      this.#head = 0;
    } else if (this.#head >= 1024) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /**
   * Empties the queue because the state is replaced or the replica stops. Returns the entries that were not applied
   * completely.
   */
  close(): readonly Entry[] {
    const left = this.#entries.slice(this.#head);
    for (const held of this.#ahead.values()) release(held);
    this.#ahead.clear();
    release(this.#missed);
    this.#missed = nobodys();
    this.#entries = [];
    this.#head = 0;
    return left;
  }

  #fetch(held: Held, rows: readonly RowNeed[], urgency: FetchUrgency): void {
    held.waiting += 1;
    const arrived = (pins: Pins): void => {
      held.waiting -= 1;
      if (held.over) return pins.release();
      held.pins.push(pins);
      if (held === this.#missed) this.#ready();
    };
    this.#space.fetch(rows, arrived, urgency);
  }
}

function release(held: Held): void {
  held.over = true;
  for (const pins of held.pins) pins.release();
}
