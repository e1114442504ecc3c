import { mapKeyOf } from "../../base/index.ts";
import type { Tracker } from "./tracker.ts";

/** The memory of each of the two generations. A read that lasts for longer than one is invalidated in any case. */
const GENERATION_BYTES_MAX: number = 4 * 1024 * 1024;
const ENTRY_BYTES = 96;

/** The last change of a key: its value of `RecentChanges.now`, and the chain id of its write. */
interface Change {
  readonly number: number;
  readonly writer: number;
}

/**
 * The keys that have changed while tracked reads were in flight. An invalidation can overtake the reply with the old
 * value, so it is repeated after that reply. The keys of a script are known only from its reply.
 */
export class RecentChanges {
  /** Counts the reports of changes. A read remembers this number when it starts. */
  now = 0;
  /** Any key may have changed up to this number. */
  #unknownUntil = 0;
  #newer: Map<string, Change> = new Map();
  #older: Map<string, Change> = new Map();
  #olderUntil = 0;
  #newerBytes = 0;

  add(key: string, writer: number): void {
    this.now += 1;
    this.#newer.set(mapKeyOf(key), { number: this.now, writer });
    this.#newerBytes += ENTRY_BYTES + key.length;
    if (this.#newerBytes <= GENERATION_BYTES_MAX) return;
    this.#unknownUntil = Math.max(this.#unknownUntil, this.#olderUntil);
    [this.#older, this.#olderUntil] = [this.#newer, this.now];
    [this.#newer, this.#newerBytes] = [new Map(), 0];
  }

  /** Every key counts as changed for the reads that are in flight. */
  addAll(): void {
    this.now += 1;
    this.#unknownUntil = this.now;
    if (this.#newerBytes + this.#older.size === 0) return;
    this.#newer.clear();
    this.#older.clear();
    this.#newerBytes = 0;
  }

  /** A key counts as unchanged if `author` has made its last change. */
  hasChanged(key: string, since: number, author?: Pick<Tracker, "ignores">): boolean {
    if (this.#unknownUntil > since) return true;
    const name = mapKeyOf(key);
    const last = this.#newer.get(name) ?? this.#older.get(name);
    return last !== undefined && last.number > since && author?.ignores(last.writer) !== true;
  }
}
