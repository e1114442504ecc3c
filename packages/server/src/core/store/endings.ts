import { databaseOf, hashSlotOf, inDatabase } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { damageError } from "./damage.ts";
import { endingName, RowClass, type RowCodec, readEnding, rowKey, SYSTEM_SLOT } from "./layout.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemorySpace } from "./memory-space.ts";
import { successor } from "./pages.ts";
import type { Ending, Ends } from "./types.ts";

/** Enough for a page of the longest keys. */
const PAGE_BYTES_MAX = 1 << 20;

/** Finds keys that have ended, or whose members have, by the index rows that each flush keeps (`Store.ended`). */
export class Endings {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;

  constructor(env: Env, engine: Engine, codec: RowCodec) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = codec;
  }

  /** Of all databases, in one order. */
  find(
    space: MemorySpace,
    what: Ends,
    from: number | Ending,
    untilMs: number,
    keysMax: number,
    done: (endings: readonly Ending[]) => void,
  ): void {
    const { all, zero } = space.databases;
    if (all.length === 1) return this.#findIn(space, zero, what, from, untilMs, keysMax, done);
    const found: Ending[] = [];
    let open = all.length;
    for (const database of all) {
      this.#findIn(space, database, what, from, untilMs, keysMax, (endings) => {
        found.push(...endings);
        open -= 1;
        if (open === 0) done(found.sort(inOrder).slice(0, keysMax));
      });
    }
  }

  #findIn(
    { lifecycle }: MemorySpace,
    database: MemoryDatabase,
    what: Ends,
    from: number | Ending,
    untilMs: number,
    keysMax: number,
    done: (endings: readonly Ending[]) => void,
  ): void {
    const rowClass = what === "keys" ? RowClass.ending : RowClass.memberEnding;
    const rowOf = (name: string): Uint8Array => rowKey(database.id, SYSTEM_SLOT, rowClass, name);
    const begin =
      typeof from === "number"
        ? rowOf(endingName(from, 0, ""))
        : behind(from, database.number, (endsAtMs, slot, key) => rowOf(endingName(endsAtMs, slot, key)));
    const to = rowOf(endingName(untilMs + 1, 0, ""));
    const limits = { rowsMax: keysMax, bytesMax: PAGE_BYTES_MAX, values: true };
    const { corruptionCount } = lifecycle;
    this.#engine.range({ from: begin, to, ...limits }, ({ rows, damage }) => {
      if (lifecycle.state !== "live") return;
      // Of a generation that was given up since, and has nothing that could end.
      if (lifecycle.corruptionCount !== corruptionCount) return done([]);
      const endings: Ending[] = [];
      for (const [key, value] of rows) {
        const ending = this.#codec.sound(key, value) ? readEnding(key) : undefined;
        if (ending === undefined) return this.#damaged(lifecycle, database, done);
        endings.push({ ...ending, slot: inDatabase(database.number, ending.slot) });
      }
      if (damage !== undefined) return this.#damaged(lifecycle, database, done, damage);
      done(what === "keys" ? endings : withChanges(database, endings, from, untilMs, keysMax));
    });
  }

  /** `where`: known if the engine itself cannot read the bytes. */
  #damaged(
    lifecycle: Lifecycle,
    { group, id }: MemoryDatabase,
    done: (endings: readonly Ending[]) => void,
    where?: string,
  ): void {
    const what = `The index of keys that end, of group ${group} (space ${id}), cannot be read`;
    lifecycle.reportCorruption(this.#env, damageError(what, where));
    if (lifecycle.state === "live") done([]);
  }
}

/**
 * The same with what no flush has taken yet, at most `keysMax`: a hash whose last field has ended is there for everybody until it is
 * removed. What was found counts, though it may have another end by now: fewer than were asked for would mean that there are no more.
 * A hundred thousand may have changed, so they are not all put in order.
 */
function withChanges(
  { changedEnds, number }: MemoryDatabase,
  found: readonly Ending[],
  from: number | Ending,
  untilMs: number,
  keysMax: number,
): readonly Ending[] {
  if (changedEnds.size === 0) return found;
  let first = [...found];
  /** What ends behind it is not among the first. */
  let last: Ending | undefined;
  for (const [key, { slot, endsAtMs }] of changedEnds) {
    if (endsAtMs === 0 || endsAtMs > (last?.endsAtMs ?? untilMs)) continue;
    const ending = { slot: inDatabase(number, slot), key, endsAtMs };
    if (typeof from === "number" ? endsAtMs < from : inOrder(from, ending) >= 0) continue;
    if (last !== undefined && inOrder(last, ending) < 0) continue;
    first.push(ending);
    if (first.length < 2 * keysMax) continue;
    first = first.sort(inOrder).slice(0, keysMax);
    last = first.at(-1);
  }
  return first.sort(inOrder).slice(0, keysMax);
}

/** What ends at the same moment is in the order of databases. */
function behind(
  { endsAtMs, slot, key }: Ending,
  database: number,
  rowOf: (endsAtMs: number, slot: number, key: string) => Uint8Array,
): Uint8Array {
  const last = databaseOf(slot);
  if (database === last) return successor(rowOf(endsAtMs, hashSlotOf(slot), key));
  return rowOf(database < last ? endsAtMs + 1 : endsAtMs, 0, "");
}

const inOrder = (left: Ending, right: Ending): number =>
  left.endsAtMs - right.endsAtMs || left.slot - right.slot || (left.key < right.key ? -1 : 1);
