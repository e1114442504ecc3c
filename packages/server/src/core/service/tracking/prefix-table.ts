import type { ChangeListener } from "../../node/index.ts";
import type { Tracker } from "./tracker.ts";

/** The length of prefixes is limited, because each changed key is looked up once for every length that is in use. */
export const PREFIX_BYTES_MAX = 1_024;
/** The prefixes of one connection are limited, because a new prefix is compared with all the others. */
export const CONNECTION_PREFIXES_MAX = 1_024;
export const NODE_PREFIXES_MAX = 65_536;

/** The prefixes of this node's clients in BCAST mode. */
export class PrefixTable {
  /** The number of pairs of a prefix and a tracker. */
  items = 0;
  /** The trackers of each prefix, grouped by the length of the prefix. */
  readonly #trackers: Map<number, Map<string, Set<Tracker>>> = new Map();

  /** The number of different prefixes. */
  get size(): number {
    return [...this.#trackers.values()].reduce((sum, { size }) => sum + size, 0);
  }

  add(tracker: Tracker, prefix: string): void {
    if (tracker.prefixes.has(prefix)) return;
    tracker.prefixes.add(prefix);
    this.items += 1;
    const byPrefix = this.#trackers.get(prefix.length) ?? new Map<string, Set<Tracker>>();
    this.#trackers.set(prefix.length, byPrefix.set(prefix, (byPrefix.get(prefix) ?? new Set<Tracker>()).add(tracker)));
  }

  forget(tracker: Tracker): void {
    for (const prefix of tracker.prefixes) {
      const byPrefix = this.#trackers.get(prefix.length);
      const trackers = byPrefix?.get(prefix);
      trackers?.delete(tracker);
      if (trackers?.size === 0) byPrefix?.delete(prefix);
      if (byPrefix?.size === 0) this.#trackers.delete(prefix.length);
    }
    this.items -= tracker.prefixes.size;
    tracker.prefixes.clear();
  }

  /** Whether the key has one of the tracker's prefixes. */
  matches(tracker: Tracker, key: string): boolean {
    for (const length of this.#trackers.keys()) if (tracker.prefixes.has(key.slice(0, length))) return true;
    return false;
  }

  /** Sends each tracker one message with all of its keys. */
  invalidate(changes: Parameters<ChangeListener["changed"]>[0]): void {
    if (this.items === 0) return;
    const keysOf = new Map<Tracker, string[]>();
    for (const [key, writer] of changes) {
      for (const [length, byPrefix] of this.#trackers) {
        for (const tracker of byPrefix.get(key.slice(0, length)) ?? []) {
          if (tracker.ignores(writer)) continue;
          const keys = keysOf.get(tracker);
          if (keys === undefined) keysOf.set(tracker, [key]);
          else if (keys.at(-1) !== key) keys.push(key);
        }
      }
    }
    for (const [tracker, keys] of keysOf) tracker.invalidate(keys);
  }
}
