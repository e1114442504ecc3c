import { ByteReader, LEVEL_1, rulesAt, type Slot } from "../../core/base/index.ts";
import { hasLegacyId, idOf, pagesBelow, topPagesOf } from "../../core/storage/btree/index.ts";
import { RowKind, type StoredDatabase, type StoredPart, type StoredRows } from "../../core/storage/store/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { pageName } from "../../transfer/data/cluster-snapshot/page-name.ts";
import { ownershipOf, type StoredOwnership } from "./stored-ownership.ts";
import { type ValueProblem } from "./stored-values.ts";

interface Holder {
  readonly storedDb: StoredDatabase;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
}

/** A bitmap of value ids. Ids are assigned sequentially, so the bitmap is dense. */
class IdSet {
  readonly #blocks: Map<number, Uint8Array> = new Map();

  /** Returns false if the id was already in the set. */
  add(id: number): boolean {
    const number = Math.floor(id / 8192);
    const block = this.#blocks.get(number) ?? new Uint8Array(1024);
    this.#blocks.set(number, block);
    const [at, bit] = [(id % 8192) >> 3, 1 << (id % 8)];
    const before = block[at] as number;
    block[at] = before | bit;
    return (before & bit) === 0;
  }
}

const FINISH = "Start the cluster with this version of sherd before the key is written again";

/**
 * Finds collections to which format level 2 assigned the same id, or an id that it will assign again
 * (`core/storage/btree/value-id.ts`). Collections that already share a page have lost data. The others are at risk
 * below format level 3 and safe from then on.
 */
export async function checkValueIds(rows: StoredRows, report: (problem: ValueProblem) => void): Promise<void> {
  const storedDbs = await new Promise<readonly StoredDatabase[]>((resolve) => rows.databases(resolve));
  for (const first of storedDbs.filter(({ database }) => database === 0)) {
    const system = (name: string): Promise<Uint8Array | undefined> =>
      new Promise((resolve) => rows.system(first.prefix, name, resolve));
    const [levelRow, valuesRow] = [await system("level"), await system("values")];
    const isHarmless = rulesAt(levelRow === undefined ? LEVEL_1 : new ByteReader(levelRow).u16()).hasUnsharedValueIds;
    const nextId = valuesRow === undefined ? 1 : new ByteReader(valuesRow).u64();
    const databases = storedDbs.filter(({ group }) => group === first.group);
    const ownership = await ownershipOf(rows, storedDbs, first.group);
    for (const [id, holders] of await suspects(rows, databases, nextId, ownership)) {
      const overlapping = await withCommonPages(rows, id, holders);
      for (const holder of holders) {
        const { storedDb, slot, key } = holder;
        const other = overlapping.get(holder);
        if (other !== undefined) {
          const what = `it shares pages with key ${describeBytes(other.key)}, so both may hold wrong data. Delete both and restore them`;
          report({ storedDb, slot, key, what });
          continue;
        }
        const partner = holders[holders[0] === holder ? 1 : 0];
        const cause =
          partner === undefined
            ? `its value id ${id} was not recorded as used`
            : `it has the same value id (${id}) as key ${describeBytes(partner.key)} in database ${partner.storedDb.database}`;
        const effect = isHarmless ? "This is harmless at the shard's format level" : `It is intact so far. ${FINISH}`;
        report({ storedDb, slot, key, what: `${cause}. ${effect}`, severity: isHarmless ? "note" : "at risk" });
      }
    }
  }
}

/**
 * Returns the keys of one shard whose value id occurs twice or is not below `nextId`, grouped by id. A first scan finds
 * such ids, and a second scan, which runs only if there are any, finds their keys.
 *
 * Slots that have moved keep the ids from their former shard. After a move, an id therefore counts only if it occurs
 * twice within one slot.
 */
async function suspects(
  rows: StoredRows,
  databases: readonly StoredDatabase[],
  nextId: number,
  ownership: StoredOwnership,
): Promise<Map<number, Holder[]>> {
  const found = new Map<number, Holder[]>();
  let [seen, seenIn] = [new IdSet(), ""];
  for await (const { storedDb, slot, payload } of holdersIn(rows, databases, ownership)) {
    const scope = ownership.hasTakenPartInMove ? `${storedDb.database} ${slot}` : "";
    if (scope !== seenIn) [seen, seenIn] = [new IdSet(), scope];
    const id = idOf(payload);
    if (!seen.add(id) || (id >= nextId && hasLegacyId(payload))) found.set(id, []);
  }
  if (found.size === 0) return found;
  for await (const holder of holdersIn(rows, databases, ownership)) {
    // Copy the bytes, because they are views that would retain a whole batch of rows.
    found.get(idOf(holder.payload))?.push({ ...holder, key: holder.key.slice(), payload: holder.payload.slice() });
  }
  return found;
}

/** Rows that cannot be read are skipped here, because `StoredValues` reports them. */
async function* holdersIn(
  rows: StoredRows,
  databases: readonly StoredDatabase[],
  ownership: StoredOwnership,
): AsyncGenerator<Holder> {
  for (const storedDb of databases) {
    let from: Uint8Array | undefined;
    do {
      const part = await new Promise<StoredPart>((resolve) => rows.part(storedDb.prefix, "keys", from, resolve));
      for (const { slot, name, row } of part.rows) {
        if (row !== undefined && row.kind !== RowKind.string && idOf(row.payload) !== 0 && !ownership.excludes(slot)) {
          yield { storedDb, slot, key: name, payload: row.payload };
        }
      }
      from = part.next;
    } while (from !== undefined);
  }
}

/** Maps each key whose tree shares a page with another key's tree to that other key. */
async function withCommonPages(rows: StoredRows, id: number, holders: readonly Holder[]): Promise<Map<Holder, Holder>> {
  const owners = new Map<string, Holder>();
  const overlapping = new Map<Holder, Holder>();
  for (const holder of holders) {
    const { storedDb, slot, payload } = holder;
    const unread = topPagesOf(payload);
    for (let next = unread.pop(); next !== undefined; next = unread.pop()) {
      const name = `${storedDb.database} ${slot} ${next.page}`;
      const owner = owners.get(name);
      if (owner !== undefined && owner !== holder) overlapping.set(holder, owner).set(owner, holder);
      if (owner !== undefined) continue;
      owners.set(name, holder);
      if (!next.mayHaveLinks) continue;
      const names = [pageName(id, next.page)];
      const [bytes] = await new Promise<readonly (Uint8Array | undefined)[]>((resolve) =>
        rows.pages(storedDb.prefix, slot, names, resolve),
      );
      if (bytes !== undefined) unread.push(...pagesBelow(bytes, next.hasOverflowPages));
    }
  }
  return overlapping;
}
