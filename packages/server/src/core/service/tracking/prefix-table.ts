import { type DatabaseSet, EVERY_DATABASE } from "../../base/index.ts";
import type { ChangeListener } from "../../node/index.ts";
import { Invalidation, type Tracker } from "./tracker.ts";

/** The length of prefixes is limited, because each changed key is looked up once for every length that is in use. */
export const PREFIX_BYTES_MAX = 1_024;
/** The prefixes of one connection are limited, because a new prefix is compared with all the others. */
export const CONNECTION_PREFIXES_MAX = 1_024;
export const NODE_PREFIXES_MAX = 65_536;

/** The cost of looking up a key, and of copying one into a message. */
export const KEY_WORK_BYTES = 256;

type Changes = Parameters<ChangeListener["changed"]>[0];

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

  /** Sends each tracker one message with all of its keys. Trackers with the same changed prefixes and databases share the message. */
  *invalidate(changes: Changes): Generator<number, void> {
    if (this.items === 0) return;
    /** For each prefix, the indices of its changes. */
    const changed = new Map<string, number[]>();
    for (const [index, [key]] of changes.entries()) {
      for (const [length, byPrefix] of this.#trackers) {
        const prefix = key.slice(0, length);
        if (key.length < length || !byPrefix.has(prefix)) continue;
        if (changed.get(prefix)?.push(index) === undefined) changed.set(prefix, [index]);
      }
      yield KEY_WORK_BYTES * this.#trackers.size;
    }
    const writers = new Set(changes.map(([, writer]) => writer));
    const served = new Set<Tracker>();
    for (const prefix of changed.keys()) {
      const lastOf = new Map<
        DatabaseSet,
        { readonly prefixes: readonly string[]; readonly invalidation: Invalidation }
      >();
      const trackers = [...(this.#trackers.get(prefix.length)?.get(prefix) ?? [])];
      for (const tracker of trackers) {
        if (served.has(tracker) || !tracker.prefixes.has(prefix)) continue;
        served.add(tracker);
        const prefixes = [...tracker.prefixes].filter((own) => changed.has(own));
        const hasWritten = tracker.writer !== undefined && writers.has(tracker.writer);
        let workBytes = KEY_WORK_BYTES * tracker.prefixes.size;
        const last = lastOf.get(tracker.databases);
        let invalidation = !hasWritten && areEqual(prefixes, last?.prefixes) ? last?.invalidation : undefined;
        if (invalidation === undefined) {
          const indices = prefixes.flatMap((own) => changed.get(own) as number[]);
          invalidation = invalidationFor(tracker, changes, indices);
          workBytes += KEY_WORK_BYTES * indices.length;
          if (invalidation !== undefined && !hasWritten) lastOf.set(tracker.databases, { prefixes, invalidation });
        }
        if (invalidation !== undefined) tracker.send(invalidation);
        yield workBytes + (invalidation?.workBytes ?? 0);
      }
    }
  }
}

const areEqual = (one: readonly string[], other: readonly string[] | undefined): boolean =>
  one.length === other?.length && one.every((prefix, at) => prefix === other[at]);

/** Names the keys of these changes in their order, except for those that the tracker ignores or may not know of. */
function invalidationFor(tracker: Tracker, changes: Changes, indices: number[]): Invalidation | undefined {
  const { databases: allowed } = tracker;
  const keys: string[] = [];
  for (const index of indices.sort((one, other) => one - other)) {
    const [key, writer, databases] = changes[index] as Changes[number];
    // A key whose database is unknown can neither be named nor be left out.
    if (databases === undefined && allowed !== EVERY_DATABASE) return new Invalidation();
    if (((databases ?? allowed) & allowed) !== 0 && !tracker.ignores(writer) && keys.at(-1) !== key) keys.push(key);
  }
  return keys.length === 0 ? undefined : new Invalidation(keys);
}
