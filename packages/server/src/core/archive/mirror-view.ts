import {
  assert,
  isInRange,
  type Lsn,
  SherdError,
  type Slot,
  type SlotRange,
  withDatabaseNumber,
} from "../base/index.ts";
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
import { cachedPage } from "./undo-log.ts";

interface PinnedShard {
  readonly shard: ReplayedGroup;
  readonly slots: readonly SlotRange[];
  /** The physical number of each of the clients' databases, or undefined for one that counts as empty. */
  readonly numbers: readonly (number | undefined)[];
  readonly rows: PinnedRows;
  /** While the shard stays at this LSN, its row cache has the pinned state. */
  readonly lsn: Lsn;
}

/** Lookups that save reads from the engine. Null means that there is no such row, and undefined that it is unknown. */
export interface RowsInMemory {
  row(database: number, slot: Slot, key: Uint8Array): Row | null | undefined;
  page(database: number, name: PageName): Uint8Array | null | undefined;
}

type Pages = readonly (Uint8Array | null)[];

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
  readonly #memory: RowsInMemory;

  private constructor(shards: readonly PinnedShard[], memory?: RowsInMemory) {
    this.#memory = memory ?? { row: () => undefined, page: (database, name) => this.cachedPage(database, name) };
    this.#shards = shards;
  }

  /** The shards must own each slot once. They share one flush. */
  static *pin(store: Store, shards: readonly ReplayedGroup[]): StoreTask<MirrorView> {
    const pinned: PinnedShard[] = [];
    yield* waitFor((done) => {
      for (const shard of shards) {
        store.pinRows(shard.keyspace, (rows) => {
          const { applied, slotSource } = shard.machine;
          pinned.push({ shard, slots: shard.slots, numbers: slotSource.databaseNumbers, rows, lsn: applied.lsn });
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
  renumbered(origins: readonly number[], memory: RowsInMemory): MirrorView {
    const shards = this.#shards.map((one) => ({ ...one, numbers: origins.map((from) => one.numbers[from]) }));
    return new MirrorView(shards, memory);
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
    const known = this.#memory.row(database, slot, key);
    if (known !== undefined) return known ?? undefined;
    const found = yield* read<RawRows>((done) => rows.raw(physical, from, successor(from), done));
    const [raw] = found.rows;
    if (found.corruption !== undefined || raw?.isValid === false) throw unreadable();
    return raw && decodeRawRow(raw).row;
  }

  /** See `PinnedRows.pages`. */
  *pages(database: number, names: readonly PageName[]): StoreTask<Pages> {
    const { numbers, rows, slots } = this.ownerOf((names[0] as PageName).slot);
    const physical = numbers[database];
    if (physical === undefined) return names.map(() => null);
    const end = names.findIndex(({ slot }) => !slots.some((range) => isInRange(range, slot)));
    const owned = end < 0 ? names : names.slice(0, end);
    const known = owned.map((name) => this.#memory.page(database, name));
    const missing = owned.filter((_, at) => known[at] === undefined);
    const stored = missing.length === 0 ? [] : yield* read<Pages>((done) => rows.pages(physical, missing, done));
    let next = 0;
    const pages = known.map((page) => (page === undefined ? stored[next++] : page));
    return (stored.length < missing.length ? pages.slice(0, pages.indexOf(undefined)) : pages) as Pages;
  }

  /** Looks in the shard's row cache, unless the shard has advanced. The result is as in `RowsInMemory`. */
  cachedPage(database: number, { slot, name }: PageName): Uint8Array | null | undefined {
    const { shard, numbers, lsn } = this.ownerOf(slot);
    const physical = numbers[database];
    if (physical === undefined || shard.machine.applied.lsn !== lsn) return undefined;
    return cachedPage(shard.keyspace, withDatabaseNumber(physical, slot), name);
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
