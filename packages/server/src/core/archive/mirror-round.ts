import {
  databaseOf,
  hashSlotOf,
  latin1,
  latin1Bytes,
  type Slot,
  type SlotRange,
  withDatabaseNumber,
} from "../base/index.ts";
import { pageNumberOf, valueIdOfPage } from "../execution/state-machine/index.ts";
import type { KeyedRow, PageName } from "../storage/store/index.ts";
import { ALL_DATABASES, CLEARED, type MirrorChanges, type SlotChanges } from "./mirror-changes.ts";
import { RoundFeed } from "./mirror-feed.ts";
import { type KeyPlace, takeRows, type WithRow } from "./mirror-rows.ts";
import type { MirrorView, Parts } from "./mirror-view.ts";
import type { StoreTask } from "./store-task.ts";

interface ChangedName extends KeyPlace {
  /** The changed pages of the key's slot, or undefined if the slot's old pages are those of another database. */
  readonly pages: SlotChanges["pages"] | undefined;
}

export type ChangedRow = WithRow<ChangedName>;

/**
 * The difference between two states of a mirror. A target applies `swaps`, `cleared` and `keys`, in this order. It is
 * valid until the mirror advances.
 */
export class RoundChanges {
  readonly swaps: readonly (readonly [number, number])[];
  readonly cleared: readonly number[];
  /** The previous state, with `swaps` and `cleared` applied. */
  readonly before: MirrorView;
  readonly after: MirrorView;
  readonly feed: RoundFeed;
  readonly #changes: MirrorChanges;
  /** The origin of each database on the target, once it has applied `swaps` and `cleared`. */
  readonly #origins: readonly number[];

  constructor(changes: MirrorChanges, before: MirrorView, after: MirrorView) {
    const common = ALL_DATABASES.map((database) => {
      const origins = changes.origins.get(database);
      if (origins === undefined) return database;
      return origins.every((origin) => origin === origins[0]) ? origins[0] : undefined;
    });
    const maySwap = !common.includes(undefined);
    this.#origins = common.map((origin, database) => (maySwap || origin === CLEARED ? (origin as number) : database));
    this.#changes = changes;
    this.swaps = swapsFor(this.#origins);
    this.cleared = ALL_DATABASES.filter((database) => this.#origins[database] === CLEARED);
    this.before = before.renumbered(this.#origins, {
      row: (database, slot, key) => this.#changesIn(database, slot)?.old?.rows.get(latin1(key)),
      page: (database, name) => this.#oldPage(database, name),
    });
    this.after = after;
    this.feed = new RoundFeed(changes, after);
  }

  get isEmpty(): boolean {
    return this.#changes.keyCount === 0 && this.#changes.origins.size === 0;
  }

  /** Yields each changed key once, with its new row. */
  *keys(): Parts<ChangedRow> {
    const names: ChangedName[] = [];
    for (const [place, { keys, pages }] of this.#changes.slots) {
      const [database, slot] = [databaseOf(place), hashSlotOf(place)];
      if (this.#isReplaced(database, slot)) continue;
      for (const key of keys.keys()) names.push({ database, slot, key: latin1Bytes(key), pages });
    }
    while (names.length > 0) yield takeRows(this.after, names);
    for (const database of this.#changes.origins.keys()) {
      for (const range of this.replacedIn(database)) {
        for (const part of this.before.keys(database, range)) yield this.#deleted(database, part);
        for (const part of this.after.keys(database, range)) yield asChanged(database, part);
      }
    }
  }

  /** The slots whose flush or swap the target cannot repeat, because it has not affected the whole database. */
  replacedIn(database: number): SlotRange[] {
    const ranges: { from: number; to: number }[] = [];
    for (const slot of this.#changes.origins.get(database)?.keys() ?? []) {
      if (!this.#isReplaced(database, slot)) continue;
      const last = ranges.at(-1);
      if (last?.to === slot - 1) last.to = slot;
      else ranges.push({ from: slot, to: slot });
    }
    return ranges;
  }

  /** Returns undefined if the slot has no changes, or if `before` has the rows of another database in it. */
  #changesIn(database: number, slot: Slot): SlotChanges | undefined {
    return this.#isReplaced(database, slot) ? undefined : this.#changes.slots.get(withDatabaseNumber(database, slot));
  }

  /** A page that the round has not written is the same in both states. */
  #oldPage(database: number, page: PageName): Uint8Array | null | undefined {
    const { slot, name } = page;
    const changes = this.#changesIn(database, slot);
    if (changes === undefined) return undefined;
    const isWritten = changes.pages.get(valueIdOfPage(name))?.has(pageNumberOf(name)) === true;
    return isWritten ? changes.old?.pages.get(latin1(name)) : this.after.cachedPage(database, page);
  }

  #isReplaced(database: number, slot: number): boolean {
    return (this.#changes.origins.get(database)?.[slot] ?? database) !== this.#origins[database];
  }

  *#deleted(database: number, oldKeys: StoreTask<readonly KeyedRow[]>): StoreTask<ChangedRow[]> {
    const names = yield* asChanged(database, oldKeys);
    const deleted: ChangedRow[] = [];
    while (names.length > 0)
      deleted.push(...(yield* takeRows(this.after, names)).filter(({ row }) => row === undefined));
    return deleted;
  }
}

function* asChanged(database: number, keys: StoreTask<readonly KeyedRow[]>): StoreTask<ChangedRow[]> {
  return (yield* keys).map((keyed) => ({ ...keyed, database, pages: undefined }));
}

/** Returns swaps that give each database the rows of its origin. */
function swapsFor(origins: readonly number[]): [number, number][] {
  const contents = [...ALL_DATABASES];
  const swaps: [number, number][] = [];
  for (const [database, origin] of origins.entries()) {
    const holder = contents.indexOf(origin);
    if (origin === CLEARED || holder === database) continue;
    [contents[database], contents[holder]] = [origin, contents[database] as number];
    swaps.push([database, holder]);
  }
  return swaps;
}
