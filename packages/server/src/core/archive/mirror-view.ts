import { assert, isInRange, SherdError, type Slot, type SlotRange } from "../base/index.ts";
import {
  decodeRawRow,
  type KeyedRow,
  type KeyedRows,
  type PageName,
  type PinnedRows,
  type RawRows,
  type Row,
  rawKeyOf,
  type Store,
  successor,
} from "../storage/store/index.ts";
import type { ReplayedGroup } from "./replayed-group.ts";
import { type StoreTask, waitFor } from "./store-task.ts";

interface PinnedShard {
  readonly shard: ReplayedGroup;
  readonly slots: readonly SlotRange[];
  /** The physical number of each of the clients' databases, or undefined for one that counts as empty. */
  readonly numbers: readonly (number | undefined)[];
  readonly rows: PinnedRows;
}

/** Reads something in parts. The caller must complete each task before it takes the next one. */
export type Parts<Item> = Generator<StoreTask<readonly Item[]>, void, void>;

const unreadable = (): SherdError =>
  new SherdError("SHERD_BACKUP_CORRUPT", "A row of the mirror in the temporary directory is corrupt.", {
    advice: "Check that directory's disk, and run the command again. It rebuilds the mirror from the archive.",
  });

function* read<Result>(start: (done: (result: Result | undefined) => void) => void): StoreTask<Result> {
  const result = yield* waitFor(start);
  if (result === undefined) throw unreadable();
  return result;
}

/** The rows of all shards at one moment, by the clients' database numbers and plain hash slots. Tasks may run at once. */
export class MirrorView {
  readonly #shards: readonly PinnedShard[];

  private constructor(shards: readonly PinnedShard[]) {
    this.#shards = shards;
  }

  /** The shards must own each slot once. They share one flush. */
  static *pin(store: Store, shards: readonly ReplayedGroup[]): StoreTask<MirrorView> {
    const pinned: PinnedShard[] = [];
    yield* waitFor((done) => {
      for (const shard of shards) {
        store.pinRows(shard.keyspace, (rows) => {
          pinned.push({ shard, slots: shard.slots, numbers: shard.machine.slotSource.databaseNumbers, rows });
          if (pinned.length === shards.length) done();
        });
      }
    });
    return new MirrorView(pinned);
  }

  get shards(): ReplayedGroup[] {
    return this.#shards.map(({ shard }) => shard);
  }

  /** Returns a view of the same pins, in which each database has the rows of its origin, or none for CLEARED. */
  renumbered(origins: readonly number[]): MirrorView {
    return new MirrorView(this.#shards.map((one) => ({ ...one, numbers: origins.map((from) => one.numbers[from]) })));
  }

  ownerOf(slot: Slot): PinnedShard {
    const owner = this.#shards.find(({ slots }) => slots.some((range) => isInRange(range, slot)));
    assert(owner !== undefined, "each slot of a mirror has an owner");
    return owner;
  }

  *row(database: number, slot: Slot, key: Uint8Array): StoreTask<Row | undefined> {
    const { numbers, rows } = this.ownerOf(slot);
    const [physical, from] = [numbers[database], rawKeyOf(slot, key)];
    if (physical === undefined) return undefined;
    const found = yield* read<RawRows>((done) => rows.raw(physical, from, successor(from), done));
    const [raw] = found.rows;
    if (found.corruption !== undefined || raw?.isValid === false) throw unreadable();
    return raw && decodeRawRow(raw).row;
  }

  /** See `PinnedRows.pages`. */
  *pages(database: number, names: readonly PageName[]): StoreTask<readonly (Uint8Array | null)[]> {
    const { numbers, rows, slots } = this.ownerOf((names[0] as PageName).slot);
    const physical = numbers[database];
    if (physical === undefined) return names.map(() => null);
    const end = names.findIndex(({ slot }) => !slots.some((range) => isInRange(range, slot)));
    const owned = end < 0 ? names : names.slice(0, end);
    return yield* read<readonly (Uint8Array | null)[]>((done) => rows.pages(physical, owned, done));
  }

  /** The keys are ordered by slot and name, so a rebuilt mirror gives the same order. */
  *keys(database: number, range: SlotRange): Parts<KeyedRow> {
    const owners = this.#shards.flatMap((shard) => shard.slots.map((owned) => ({ ...shard, owned })));
    for (const { numbers, rows, owned } of owners.sort((one, other) => one.owned.from - other.owned.from)) {
      const [physical, from, to] = [numbers[database], Math.max(owned.from, range.from), Math.min(owned.to, range.to)];
      if (physical !== undefined && from <= to) yield* scan(rows, physical, { from, to });
    }
  }

  close(): void {
    for (const { rows } of this.#shards) rows.close();
  }
}

function* scan(rows: PinnedRows, physical: number, { from, to }: SlotRange): Parts<KeyedRow> {
  let part: KeyedRows = { rows: [], complete: false };
  function* next(): StoreTask<readonly KeyedRow[]> {
    const last = part.rows.at(-1);
    part = yield* read<KeyedRows>((done) => rows.keys(physical, { from: last?.slot ?? from, to }, last?.key, done));
    return part.rows;
  }
  while (!part.complete) yield next();
}
