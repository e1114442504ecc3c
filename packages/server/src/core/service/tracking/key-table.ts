import { coverageProbe, keyOfMapKey, mapKeyOf } from "../../base/index.ts";
import type { WriterId } from "../../execution/state-machine/index.ts";
import type { Tracker } from "./tracker.ts";

/** The memory of a key in addition to its name, and of each of its trackers. */
const KEY_BYTES = 96;
const ITEM_BYTES = 48;
/** A full table drops this share of its keys at once, because finding the oldest key of a `Map` is not cheap. */
const EVICTED_SHARE = 1 / 64;

const trackersOf = (entry: Tracker | Set<Tracker>): Iterable<Tracker> => (entry instanceof Set ? entry : [entry]);

/**
 * The invalidation table: the keys that this node's clients have read, and for which they have had no invalidation
 * since. As in Valkey, the database is ignored.
 */
export class KeyTable {
  /** The number of pairs of a key and a tracker. */
  items = 0;
  /**
   * The trackers of each key (as `mapKeyOf` returns it), oldest key first. A single tracker is stored without a set.
   */
  readonly #trackers: Map<string, Tracker | Set<Tracker>> = new Map();
  #keyBytes = 0;

  get size(): number {
    return this.#trackers.size;
  }

  add(tracker: Tracker, key: string): void {
    const name = mapKeyOf(key);
    if (tracker.keys.has(name)) return;
    tracker.keys.add(name);
    this.items += 1;
    const entry = this.#trackers.get(name);
    if (entry === undefined) this.#keyBytes += KEY_BYTES + name.length;
    if (entry instanceof Set) entry.add(tracker);
    else this.#trackers.set(name, entry === undefined ? tracker : new Set([entry, tracker]));
  }

  /**
   * Sends an invalidation to the key's trackers, and removes them. With NOLOOP, the writer's own tracker is skipped.
   */
  invalidate(key: string, writer: WriterId): void {
    const name = mapKeyOf(key);
    const entry = this.#trackers.get(name);
    if (entry === undefined) return;
    for (const tracker of trackersOf(entry)) if (!tracker.ignores(writer)) this.#invalidate(tracker, name);
  }

  #invalidate(tracker: Tracker, name: string): void {
    this.#remove(tracker, name);
    tracker.invalidate([keyOfMapKey(name)]);
  }

  forget(tracker: Tracker): void {
    for (const name of tracker.keys) this.#remove(tracker, name);
  }

  #remove(tracker: Tracker, name: string): void {
    tracker.keys.delete(name);
    this.items -= 1;
    const entry = this.#trackers.get(name);
    if (entry instanceof Set && entry.delete(tracker) && entry.size > 0) return;
    this.#trackers.delete(name);
    this.#keyBytes -= KEY_BYTES + name.length;
  }

  /** Invalidates the oldest keys if the table exceeds a limit. */
  trim(keysMax: number, bytesMax: number): void {
    const exceeds = (share: number): boolean =>
      this.size > Math.ceil(share * keysMax) || this.#keyBytes + this.items * ITEM_BYTES > share * bytesMax;
    if (!exceeds(1)) return;
    coverageProbe("tracking: keys evicted");
    for (const [name, entry] of this.#trackers) {
      if (!exceeds(1 - EVICTED_SHARE)) return;
      for (const tracker of trackersOf(entry)) this.#invalidate(tracker, name);
    }
  }
}
