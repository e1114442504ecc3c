import { keySlot } from "@sherd/client";
import { latin1, SLOT_COUNT, type SlotRange } from "../../../core/base/index.ts";
import type { KeyName, Sink } from "../record.ts";

interface Position {
  readonly slot: number;
  readonly key: Uint8Array;
}

/**
 * Tells which keys a failed read of a cluster snapshot has given to its sink. The rows of a range arrive in the order of
 * their slots and keys, so a position and the names of one reply are enough, whatever the number of keys.
 */
export class DeliveredKeys {
  /** The cursor of each slot, by database. */
  readonly #cursors: Map<number, (RangeCursor | undefined)[]> = new Map();

  /** No range has been started. */
  get isEmpty(): boolean {
    return this.#cursors.size === 0;
  }

  /** Starts a range, and forgets what was recorded about it. */
  start(database: number, { from, to }: SlotRange): RangeCursor {
    const cursor = new RangeCursor();
    const slots = this.#cursors.get(database) ?? Array.from<RangeCursor | undefined>({ length: SLOT_COUNT });
    this.#cursors.set(database, slots.fill(cursor, from, to + 1));
    return cursor;
  }

  /** Call this only after the read has ended. It also holds for a newer key at a position that the read has passed. */
  has({ database, key }: KeyName): boolean {
    const slots = this.#cursors.get(database);
    if (slots === undefined) return false;
    const slot = keySlot(key);
    return slots[slot]?.has(slot, key) === true;
  }
}

class RangeCursor {
  #last: Position | undefined;
  /** The delivered keys after `#last`. Large values are delivered out of order. */
  #later: Uint8Array[][] = [];
  #laterNames: ReadonlySet<string> | undefined;

  /** Returns a sink that records what it passes on. */
  watch(sink: Sink): Sink {
    return {
      take: (records) => {
        // The records themselves would keep their values in memory.
        this.#later.push(records.map(({ key }) => key));
        return sink.take(records);
      },
      leaveOut: (key) => {
        this.#later.push([key.key]);
        return sink.leaveOut(key);
      },
    };
  }

  /** Records that all rows up to this one are done. */
  advance({ slot, key }: Position): void {
    this.#last = { slot, key: Buffer.from(key) };
    this.#later = [];
  }

  has(slot: number, key: Uint8Array): boolean {
    if (this.#last !== undefined && (slot - this.#last.slot || Buffer.compare(key, this.#last.key)) <= 0) return true;
    this.#laterNames ??= new Set(this.#later.flat().map((name) => latin1(name)));
    return this.#laterNames.size > 0 && this.#laterNames.has(latin1(key));
  }
}
