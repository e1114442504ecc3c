import { counterStart, type DatabaseSet, EVERY_DATABASE, mapKeyOf } from "../../base/index.ts";
import type { WriterId } from "../../execution/state-machine/index.ts";
import type { Tracker } from "./tracker.ts";

/** The memory of each of the two maps. A read that outlasts the older map is invalidated in any case. */
const MAP_BYTES_MAX: number = 4 * 1024 * 1024;
const ENTRY_BYTES = 96;

/** The last change of a key. Changes are numbered by `RecentChanges.changeCount`. */
interface Change {
  readonly number: number;
  readonly writer: WriterId;
  /** The last change that `writer` has not made, or 0 if none is known. */
  readonly otherNumber: number;
  /** The databases of this change and of the earlier ones that are remembered. */
  readonly databases: DatabaseSet;
}

/**
 * The keys that have changed while tracked reads were in flight.
 *
 * An invalidation can overtake the reply that carries the old value, and the client would then cache that value
 * forever. So when a reply is sent, its keys are looked up here, and those that have changed since the read began are
 * invalidated after the reply. All changed keys are recorded, because the keys of a script are known only from its
 * reply.
 *
 * To bound the memory, changes go into the newer of two maps. When that map is full, the older one is dropped.
 */
export class RecentChanges {
  /** The number of changes so far. A read remembers this number when it starts. */
  changeCount: number = counterStart("tracked change", 50);
  /** Any key may have changed up to this number. */
  #unknownUntil = 0;
  #newer: Map<string, Change> = new Map();
  #older: Map<string, Change> = new Map();
  #olderUntil = 0;
  #newerBytes = 0;

  add(key: string, writer: WriterId, databases: DatabaseSet = EVERY_DATABASE): void {
    const name = mapKeyOf(key);
    const last = this.#lastOf(name);
    const otherNumber = last?.writer === writer ? last.otherNumber : (last?.number ?? 0);
    this.changeCount += 1;
    this.#newer.set(name, {
      number: this.changeCount,
      writer,
      otherNumber,
      databases: databases | (last?.databases ?? 0),
    });
    this.#newerBytes += ENTRY_BYTES + key.length + writer.length;
    if (this.#newerBytes <= MAP_BYTES_MAX) return;
    this.#unknownUntil = Math.max(this.#unknownUntil, this.#olderUntil);
    [this.#older, this.#olderUntil] = [this.#newer, this.changeCount];
    [this.#newer, this.#newerBytes] = [new Map(), 0];
  }

  /** Every key counts as changed for the reads that are in flight. */
  markAllChanged(): void {
    this.changeCount += 1;
    this.#unknownUntil = this.changeCount;
    if (this.#newerBytes + this.#older.size === 0) return;
    this.#newer.clear();
    this.#older.clear();
    this.#newerBytes = 0;
  }

  /** Whether the key may have changed after change number `since`. The changes that `author` has made do not count. */
  hasChanged(
    key: string,
    since: number,
    author?: Pick<Tracker, "ignores">,
    databases: DatabaseSet = EVERY_DATABASE,
  ): boolean {
    if (this.#unknownUntil > since) return true;
    const last = this.#lastOf(mapKeyOf(key));
    if (last === undefined || (last.databases & databases) === 0) return false;
    return (author?.ignores(last.writer) === true ? last.otherNumber : last.number) > since;
  }

  #lastOf(name: string): Change | undefined {
    return this.#newer.get(name) ?? this.#older.get(name);
  }
}
