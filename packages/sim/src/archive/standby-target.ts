import type { MirrorView, RoundChanges, StoreTask, WriteTimes } from "sherd/core/archive";
import { DATABASES, latin1, latin1Bytes, SLOT_COUNT, type Slot } from "sherd/core/base";
import { fillPageName, PAGE_NAME_BYTES } from "sherd/core/execution/state-machine";
import { idOf, pagesBelow, topPagesOf } from "sherd/core/storage/btree";
import { type Row, RowKind } from "sherd/core/storage/store";
import { Violation } from "../world/index.ts";
import type { Restored } from "./check.ts";

export const EQUALS_SOURCE = "a drained standby equals its source";
export const EQUALS_MIRROR = "the rounds of a mirror have all its changes";
export const FEED_CONVERGES = "a consumer of changes has the cluster's data after any kill";
export const FEED_TIMES = "a change lies between its two times";

interface Value {
  readonly payload: string;
  readonly valueId: number;
  readonly pages: Readonly<Record<number, string | null>>;
}

type Place = { readonly database: number; readonly slot: Slot };

const valueIdOf = ({ kind, payload }: Row): number => (kind === RowKind.hash ? idOf(payload) : 0);

/** Walks a value's tree. With `old`, it reads only the `written` pages, and takes the others from there. */
function* readValue(
  view: MirrorView,
  at: Place,
  row: Row,
  old?: Value,
  written?: ReadonlySet<number>,
): StoreTask<Value> {
  const valueId = valueIdOf(row);
  const pages: Record<number, string | null> = {};
  const nameOf = (page: number) => ({
    slot: at.slot,
    name: fillPageName(new Uint8Array(PAGE_NAME_BYTES), valueId, page),
  });
  for (let layer = valueId === 0 ? [] : topPagesOf(row.payload); layer.length > 0; ) {
    const numbers = layer.map(({ page }) => page).sort((one, other) => one - other);
    for (const page of numbers) pages[page] = old?.pages[page] ?? null;
    for (const left = numbers.filter((page) => old === undefined || written?.has(page)); left.length > 0; ) {
      for (const page of yield* view.pages(at.database, left.map(nameOf)))
        pages[left.shift() as number] = page && latin1(page);
    }
    layer = layer.flatMap(({ page, mayHaveLinks, hasOverflowPages }) => {
      const text = pages[page];
      return mayHaveLinks && typeof text === "string" ? pagesBelow(latin1Bytes(text), hasOverflowPages) : [];
    });
  }
  return { payload: latin1(row.payload), valueId, pages };
}

/** A standby's data. After its initial load, it reads only the keys and pages that the rounds name. */
export class StandbyTarget {
  readonly #databases: Map<string, Value>[] = Array.from({ length: DATABASES }, () => new Map());

  static *load(view: MirrorView): StoreTask<StandbyTarget> {
    const target = new StandbyTarget();
    for (const [database, values] of target.#databases.entries()) {
      for (const part of view.keys(database, { from: 0, to: SLOT_COUNT - 1 })) {
        for (const { slot, key, row } of yield* part)
          values.set(latin1(key), yield* readValue(view, { database, slot }, row));
      }
    }
    return target;
  }

  get numbers(): Restored {
    const numbersOf = (values: Map<string, Value>) =>
      Array.from(values, ([key, { payload }]) => [key, Number(payload)] as const);
    return new Map(this.#databases.map((values, database) => [database, new Map(numbersOf(values))]));
  }

  *apply(round: RoundChanges, count: (what: string) => void): StoreTask {
    const databases = this.#databases;
    for (const [one, other] of round.swaps) [databases[one], databases[other]] = [this.#in(other), this.#in(one)];
    for (const database of round.cleared) this.#in(database).clear();
    for (const part of round.keys()) {
      for (const change of yield* part) {
        const { database, slot, key, row, pages } = change;
        const [values, name] = [this.#in(database), latin1(key)];
        const [old, oldRow] = [values.get(name), yield* round.before.row(database, slot, key)];
        if (old?.payload !== (oldRow && latin1(oldRow.payload)))
          throw new Violation(EQUALS_MIRROR, `the old row of ${name} in database ${database} is not the target's`);
        if (
          oldRow !== undefined &&
          JSON.stringify(yield* readValue(round.before, change, oldRow)) !== JSON.stringify(old)
        )
          throw new Violation(EQUALS_MIRROR, `the old pages of ${name} in database ${database} are not the target's`);
        if (pages === undefined) count("key of a single shard's flush or swap");
        if (row === undefined) values.delete(name);
        else if (pages === undefined || old?.valueId !== valueIdOf(row))
          values.set(name, yield* readValue(round.after, change, row));
        else {
          if (pages.has(old.valueId)) count("changed pages");
          values.set(name, yield* readValue(round.after, change, row, old, pages.get(old.valueId)));
        }
      }
    }
  }

  /** Applies the first lines that `sherd changes` prints for the round. */
  *consume({ feed, after }: RoundChanges, lines: number, check: (key: string, times: WriteTimes) => void): StoreTask {
    let left = lines;
    for (const { database } of feed.resets) if (left-- > 0) this.#in(database).clear();
    for (const database of new Set(feed.resets.map((reset) => reset.database))) {
      for (const part of feed.kept(database)) {
        for (const { slot, key, row } of yield* part)
          if (left-- > 0) this.#in(database).set(latin1(key), yield* readValue(after, { database, slot }, row));
      }
    }
    for (const part of feed.written(() => true)) {
      for (const change of yield* part) {
        if (left-- <= 0) return;
        const [values, name] = [this.#in(change.database), latin1(change.key)];
        if (change.row === undefined) values.delete(name);
        else values.set(name, yield* readValue(after, change, change.row));
        check(name, change.writes);
      }
    }
  }

  mustEqual(other: StandbyTarget, invariant: string, name: string): void {
    for (const [database, values] of this.#databases.entries()) {
      for (const key of new Set([...values.keys(), ...other.#in(database).keys()])) {
        if (JSON.stringify(values.get(key)) !== JSON.stringify(other.#in(database).get(key)))
          throw new Violation(invariant, `${name} differs in ${key} of database ${database}`);
      }
    }
  }

  #in(database: number): Map<string, Value> {
    return this.#databases[database] as Map<string, Value>;
  }
}
