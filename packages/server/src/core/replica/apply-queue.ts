import { APPLY_LOOKS_AHEAD, type Index, mark, SherdError } from "../base/index.ts";
import type { StateMachine } from "../machine/index.ts";
import { type Entry, EntryKind } from "../raft/index.ts";
import type { FetchUrgency, Pins, RowNeed, Space, Store } from "../store/index.ts";
import { readAllKeys } from "./all-keys.ts";

/** Rows on their way, then pinned for as long as somebody needs them. */
interface Held {
  readonly pins: Pins[];
  /** Fetches that have not been answered. */
  waiting: number;
  /** Nobody needs them any more. */
  over: boolean;
}

const nobodys = (): Held => ({ pins: [], waiting: 0, over: false });

/**
 * Committed entries in order, and the rows that applying them has to wait for. What a command missed is pinned until it is done: some
 * of what was in memory when it was asked for may be gone by then and is asked for again, and the pins gather: if the first
 * ones were let go, two rows that do not fit into the cache together would evict each other for ever.
 *
 * Once a command has missed a row, those of the next entries are asked for as soon as they are *appended*, so that reading them overlaps with
 * replicating. While all that is wanted is in memory nobody looks.
 */
export class ApplyQueue {
  readonly #store: Pick<Store, "keys">;
  readonly #space: Space;
  readonly #machine: StateMachine;
  readonly #ready: () => void;
  /** Asked for when their entries were appended, by index. */
  readonly #ahead: Map<Index, Held> = new Map();
  /** For the command whose turn it is. */
  #missed: Held = nobodys();
  /** So many more entries are looked at when they are appended. */
  #looks = 0;
  #entries: Entry[] = [];
  #head = 0;

  /** `ready` is called when the rows arrived that `next` had been waiting for. */
  constructor(store: Pick<Store, "keys">, space: Space, machine: StateMachine, ready: () => void) {
    this.#store = store;
    this.#space = space;
    this.#machine = machine;
    this.#ready = ready;
  }

  /** Entries that are not in the state, or not wholly. */
  get length(): number {
    return this.#entries.length - this.#head;
  }

  /** Rows were missing of late: applying goes at the pace of the engine. */
  get misses(): boolean {
    return this.#looks > 0;
  }

  /** An entry has been appended here; it may still be replaced by another at its index. */
  prefetch(entry: Entry): void {
    if (this.#looks === 0 || entry.kind !== EntryKind.normal || entry.data.length === 0) return;
    this.#looks -= 1;
    try {
      const rows = this.#machine.ahead(entry);
      if (rows.length === 0) return;
      this.#looks = APPLY_LOOKS_AHEAD;
      const held = this.#ahead.get(entry.index) ?? nobodys();
      this.#ahead.set(entry.index, held);
      this.#fetch(held, rows, "ahead");
    } catch (error) {
      // Unreadable, but perhaps never committed. If it is, applying it says so and the replica stops.
      if (!(error instanceof SherdError)) throw error;
    }
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /** The entry to apply, or to go on with; undefined: there is none, or its next command waits for rows. */
  next(): Entry | undefined {
    return this.#missed.waiting > 0 ? undefined : this.#entries[this.#head];
  }

  /** The next command needs these rows, too. */
  wait(rows: readonly RowNeed[]): void {
    mark("replica: command waits for its rows");
    if (this.#missed.pins.length > 0) mark("replica: command waits for its rows again");
    this.#looks = APPLY_LOOKS_AHEAD;
    this.#fetch(this.#missed, rows, "now");
  }

  /** The next command needs all keys of this database, as the store numbers it. Nothing is applied until it has them. */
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

  /** The command that missed rows is done. */
  progressed(): void {
    if (this.#missed.pins.length === 0) return;
    release(this.#missed);
    this.#missed = nobodys();
  }

  /** All of the entry that `next` gave is in the state. */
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

  /** The queue's space is replaced or the replica stops: nothing more is applied from it. Returns what was not, or not wholly. */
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
