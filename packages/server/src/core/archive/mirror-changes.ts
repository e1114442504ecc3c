import {
  DATABASES,
  databaseOf,
  hashSlotOf,
  isInRange,
  SLOT_COUNT,
  type Slot,
  type SlotRange,
  withDatabaseNumber,
} from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { PAGE_NAME_BYTES, pageNumberOf, valueIdOfPage } from "../execution/state-machine/index.ts";
import type { ReplayedGroup } from "./replayed-group.ts";
import { type OldVersions, UndoLog } from "./undo-log.ts";

export const CLEARED = -1;
export const ALL_DATABASES: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);

/** A restore of `afterMs` has none of these writes, and one of `lastMs` has them all. The same holds for a mirror. */
export interface WriteTimes {
  readonly afterMs: number;
  readonly lastMs: number;
}

export interface KeyWrites extends WriteTimes {
  /** The last write has met a row whose TTL had run out. */
  readonly hadExpired: boolean;
}

/** The flushes of a database in any of its slots, or its swaps with one other database. */
export interface DatabaseReset extends WriteTimes {
  readonly database: number;
  readonly swappedWith: number | undefined;
}

/** What has changed in one slot of one database. */
export interface SlotChanges {
  /** The keys, as latin1. */
  readonly keys: Map<string, KeyWrites>;
  /** The page numbers of each value id. */
  readonly pages: Map<number, Set<number>>;
  /** Some of these keys and pages may be missing here. */
  old?: OldVersions;
}

/** A write has always fetched the old row of a key with a TTL. */
function hasExpired({ keyspace }: ReplayedGroup, slot: Slot, key: Uint8Array, timeMs: number): boolean {
  const expiresAtMs = keyspace.expiryOf(slot, key) ?? 0;
  return expiresAtMs > 0 && expiresAtMs <= timeMs;
}

/**
 * Collects the changes of one round, by slot and by the clients' database numbers. Only the owner of a slot counts, so
 * a move of slots changes nothing.
 */
export class MirrorChanges {
  /** The slots include their database. */
  readonly slots: Map<Slot, SlotChanges> = new Map();
  /**
   * For each database that was flushed or swapped, and each slot, the database that had its rows when the round began,
   * or CLEARED. On the cluster port, shards flush and swap by themselves, so the slots of a database can differ.
   */
  readonly origins: Map<number, Int8Array> = new Map();
  readonly resets: Map<string, DatabaseReset> = new Map();
  keyCount = 0;
  pageCount = 0;
  readonly #env: Pick<Env, "latin1">;
  readonly #undo: UndoLog = new UndoLog();
  #afterMs = 0;
  #lastMs = 0;

  constructor(env: Pick<Env, "latin1">) {
    this.#env = env;
  }

  /** Sets the `WriteTimes` of the following changes. */
  setTimes(afterMs: number, lastMs: number): void {
    this.#afterMs = afterMs;
    this.#lastMs = lastMs;
  }

  observe(shard: ReplayedGroup): void {
    const source = shard.machine.slotSource;
    let numbers = source.databaseNumbers;
    shard.keyspace.observer = {
      changed: (slot, name, isPage) => {
        if (!source.ownership.owns(slot) || (isPage && name.length !== PAGE_NAME_BYTES)) return;
        const place = withDatabaseNumber(numbers.indexOf(databaseOf(slot)), hashSlotOf(slot));
        const count = this.keyCount + this.pageCount;
        this.change(place, name, isPage, !isPage && hasExpired(shard, slot, name, this.#lastMs));
        if (this.keyCount + this.pageCount === count) return;
        // This is the first change in the round, and the keyspace has not made it yet.
        if (isPage) {
          const page = this.#undo.page(shard.keyspace, slot, name);
          if (page !== undefined) this.#oldVersionsIn(place).pages.set(this.#env.latin1(name), page);
        } else {
          const row = this.#undo.row(shard.keyspace, slot, name);
          if (row !== undefined) this.#oldVersionsIn(place).rows.set(this.#env.latin1(name), row);
        }
      },
      cleared: (physical) => {
        for (const database of physical === undefined ? ALL_DATABASES : [numbers.indexOf(physical)])
          this.clear(database, shard.slots);
      },
      swapped: (one, other) => {
        numbers = source.databaseNumbers;
        this.swap(one, other, shard.slots);
      },
    };
  }

  change(slot: Slot, name: Uint8Array, isPage: boolean, hadExpired = false): void {
    const changes: SlotChanges = this.slots.get(slot) ?? { keys: new Map(), pages: new Map() };
    this.slots.set(slot, changes);
    if (isPage) {
      const valueId = valueIdOfPage(name);
      const pages = changes.pages.get(valueId) ?? new Set<number>();
      const { size } = pages;
      changes.pages.set(valueId, pages.add(pageNumberOf(name)));
      this.pageCount += pages.size - size;
    } else {
      const key = this.#env.latin1(name);
      const earlier = changes.keys.get(key);
      const { afterMs, lastMs } = this.#timesWith(earlier);
      changes.keys.set(key, { afterMs, lastMs, hadExpired });
      if (earlier === undefined) this.keyCount += 1;
    }
  }

  #timesWith(earlier: WriteTimes | undefined): WriteTimes {
    return {
      afterMs: Math.min(earlier?.afterMs ?? this.#afterMs, this.#afterMs),
      lastMs: Math.max(earlier?.lastMs ?? 0, this.#lastMs),
    };
  }

  #reset(database: number, swappedWith: number | undefined, ranges: readonly SlotRange[]): void {
    if (ranges.length === 0 || swappedWith === database) return;
    const name = `${database} ${swappedWith}`;
    this.resets.set(name, { database, swappedWith, ...this.#timesWith(this.resets.get(name)) });
  }

  #oldVersionsIn(place: Slot): OldVersions {
    const changes = this.slots.get(place) as SlotChanges;
    changes.old ??= { rows: new Map(), pages: new Map() };
    return changes.old;
  }

  clear(database: number, ranges: readonly SlotRange[]): void {
    for (const { from, to } of ranges) this.#originsOf(database).fill(CLEARED, from, to + 1);
    this.#take(database, ranges);
    this.#reset(database, undefined, ranges);
  }

  swap(one: number, other: number, ranges: readonly SlotRange[]): void {
    const [first, second] = [this.#originsOf(one), this.#originsOf(other)];
    for (const { from, to } of ranges) {
      const kept = first.slice(from, to + 1);
      first.set(second.subarray(from, to + 1), from);
      second.set(kept, from);
    }
    const [ofOne, ofOther] = [this.#take(one, ranges), this.#take(other, ranges)];
    for (const [slot, changes] of ofOne) this.slots.set(withDatabaseNumber(other, slot), changes);
    for (const [slot, changes] of ofOther) this.slots.set(withDatabaseNumber(one, slot), changes);
    this.#reset(one, other, ranges);
    this.#reset(other, one, ranges);
  }

  /** Removes the changes of these slots, and returns them by hash slot. */
  #take(database: number, ranges: readonly SlotRange[]): Map<Slot, SlotChanges> {
    const taken = new Map<Slot, SlotChanges>();
    for (const [slot, changes] of this.slots) {
      if (databaseOf(slot) !== database || !ranges.some((range) => isInRange(range, slot))) continue;
      taken.set(hashSlotOf(slot), changes);
      this.slots.delete(slot);
    }
    return taken;
  }

  #originsOf(database: number): Int8Array {
    const origins = this.origins.get(database) ?? new Int8Array(SLOT_COUNT).fill(database);
    this.origins.set(database, origins);
    return origins;
  }
}
