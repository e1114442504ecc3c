import { coverageProbe, type DatabaseSet, EVERY_DATABASE, keyOfMapKey, mapKeyOf } from "../../base/index.ts";
import type { WriterId } from "../../execution/state-machine/index.ts";
import { Invalidation, type Tracker } from "./tracker.ts";

/** The memory of a key in addition to its name, and of each of its trackers. */
const KEY_BYTES = 96;
const ITEM_BYTES = 48;
/** The cost of finding that a change does not concern a tracker. */
const SKIP_WORK_BYTES = 64;
/** A full table drops this share of its keys at once, because finding the oldest key of a `Map` is not cheap. */
const EVICTED_SHARE = 1 / 64;

const trackersOf = (entry: Tracker | Set<Tracker>): Iterable<Tracker> => (entry instanceof Set ? entry : [entry]);

/**
 * The invalidation table: the keys that this node's clients have read, and for which they have had no invalidation
 * since. As in Valkey, the table does not tell a user's databases apart.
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

  has(key: string): boolean {
    return this.#trackers.has(mapKeyOf(key));
  }

  /**
   * Sends an invalidation to the key's trackers in these databases, and removes them. With NOLOOP, the writer's own
   * tracker is skipped.
   */
  *invalidate(key: string, writer?: WriterId, databases: DatabaseSet = EVERY_DATABASE): Generator<number, void> {
    const name = mapKeyOf(key);
    const entry = this.#trackers.get(name);
    if (entry === undefined) return;
    const invalidation = new Invalidation([key]);
    // The loop runs over a copy, because a client that reads the key again meanwhile must not get another turn.
    const trackers = [...trackersOf(entry)];
    for (const tracker of trackers) {
      if (!tracker.keys.has(name) || (writer !== undefined && tracker.ignores(writer))) continue;
      if (databases !== EVERY_DATABASE && (tracker.databases & databases) === 0) {
        yield SKIP_WORK_BYTES;
        continue;
      }
      this.#remove(tracker, name);
      tracker.send(invalidation);
      yield invalidation.workBytes;
    }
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

  exceeds(keysMax: number, bytesMax: number): boolean {
    return this.size > keysMax || this.#keyBytes + this.items * ITEM_BYTES > bytesMax;
  }

  /** Invalidates the oldest keys, until the table is somewhat below its limits. */
  *trim(keysMax: number, bytesMax: number): Generator<number, void> {
    coverageProbe("tracking: keys evicted");
    const share = 1 - EVICTED_SHARE;
    for (const name of this.#trackers.keys()) {
      if (!this.exceeds(Math.ceil(share * keysMax), share * bytesMax)) return;
      yield* this.invalidate(keyOfMapKey(name));
    }
  }
}
