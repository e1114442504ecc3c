import { databaseOf, hashSlotOf, latin1, latin1Bytes, SLOT_COUNT, withDatabaseNumber } from "../base/index.ts";
import type { KeyedRow } from "../storage/store/index.ts";
import type { DatabaseReset, KeyWrites, MirrorChanges } from "./mirror-changes.ts";
import { type KeyPlace, takeRows, type WithRow } from "./mirror-rows.ts";
import type { MirrorView, Parts } from "./mirror-view.ts";
import type { StoreTask } from "./store-task.ts";

type WrittenName = KeyPlace & { readonly writes: KeyWrites };

/**
 * A round for a consumer that may have applied any beginning of it, or of the rounds of an earlier mirror. Such a
 * consumer empties the databases of `resets`, and then stores the `written` and the `kept` keys. It is valid until the
 * mirror advances.
 *
 * Nothing here depends on the state before the round, so everything can be repeated. That is why a swap brings all keys
 * again, and why a key is named even if the round has created and deleted it.
 */
export class RoundFeed {
  readonly #changes: MirrorChanges;
  readonly #after: MirrorView;

  constructor(changes: MirrorChanges, after: MirrorView) {
    this.#changes = changes;
    this.#after = after;
  }

  get resets(): DatabaseReset[] {
    return [...this.#changes.resets.values()];
  }

  /** Yields each written key once, in the order of the last writes. */
  *written(wants: (name: KeyPlace) => boolean): Parts<WithRow<WrittenName>> {
    const names: WrittenName[] = [];
    for (const [place, { keys }] of this.#changes.slots) {
      for (const [key, writes] of keys) {
        const name = { database: databaseOf(place), slot: hashSlotOf(place), key: latin1Bytes(key), writes };
        if (wants(name)) names.push(name);
      }
    }
    names.sort((one, other) => other.writes.lastMs - one.writes.lastMs);
    while (names.length > 0) yield takeRows(this.#after, names);
  }

  /** Yields the other keys of a database that has been reset. */
  *kept(database: number): Parts<KeyedRow> {
    for (const part of this.#after.keys(database, { from: 0, to: SLOT_COUNT - 1 }))
      yield this.#unwritten(database, part);
  }

  *#unwritten(database: number, part: StoreTask<readonly KeyedRow[]>): StoreTask<KeyedRow[]> {
    return (yield* part).filter(
      ({ slot, key }) => this.#changes.slots.get(withDatabaseNumber(database, slot))?.keys.has(latin1(key)) !== true,
    );
  }
}
