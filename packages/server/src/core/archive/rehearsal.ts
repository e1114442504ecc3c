import { compareBytes, DATABASES, type GroupId, type Lsn, lsnAt } from "../base/index.ts";
import { BOOTSTRAP } from "../raft/index.ts";
import { comparedHashOf, describeRawRow } from "../replication/comparison/index.ts";
import { type PinnedRows, type RawRow, type RawRows, successor } from "../storage/store/index.ts";
import type { Cut } from "./cut.ts";
import type { Replay } from "./replay.ts";
import { cannotReplay } from "./replay-error.ts";
import type { ReplayedGroup } from "./replayed-group.ts";
import { type StoreTask, waitFor } from "./store-task.ts";
import type { LogRun } from "./types.ts";

export interface RehearsalResult {
  /** The number of rows that were found to be equal. */
  readonly rows: number;
  /** The first difference of each group that has any. */
  readonly differences: readonly string[];
}

/**
 * Replays one base up to the next, and compares their rows as those of two replicas are compared. A snapshot may have
 * been taken inside an entry, so both sides run to the end of the entry that follows the newer one.
 */
export class Rehearsal {
  readonly #older: Replay;
  readonly #newer: Replay;
  readonly #cut: Pick<Cut, "includes">;
  #rows = 0;

  /** Both bases must be loaded. */
  constructor(older: Replay, newer: Replay) {
    this.#older = older;
    this.#newer = newer;
    const indexIn = ({ groups }: Replay, group: GroupId): number => groups.get(group)?.machine.applied.index ?? 0;
    const endOf = (group: GroupId): Lsn => lsnAt(Math.max(indexIn(older, group), indexIn(newer, group)) + 2);
    const ends = new Map(Array.from(newer.groups.keys(), (group) => [group, endOf(group)]));
    this.#cut = { includes: ({ group }, lsn) => lsn < (ends.get(group) as Lsn) };
  }

  *apply(run: LogRun): StoreTask {
    if (!this.#newer.groups.has(run.group)) return;
    yield* this.#older.apply(run, this.#cut);
    yield* this.#newer.apply(run, this.#cut);
  }

  *compare(): StoreTask<RehearsalResult> {
    const differences: string[] = [];
    for (const [group, copied] of this.#newer.groups) {
      const replayed = this.#older.groups.get(group);
      const { index, lsn } = copied.machine.applied;
      if (replayed === undefined && index === BOOTSTRAP.index) continue;
      if (replayed?.machine.applied.lsn !== lsn)
        throw cannotReplay(`the log of shard ${group} does not reach entry ${index}`);
      const row = yield* this.#firstDifference(replayed, copied);
      if (row !== undefined) differences.push(`shard ${group} at entry ${index}: ${row}`);
    }
    return { rows: this.#rows, differences };
  }

  *#firstDifference(replayed: ReplayedGroup, copied: ReplayedGroup): StoreTask<string | undefined> {
    const [older, newer] = [yield* replayed.pinRows(), yield* copied.pinRows()];
    let difference: string | undefined;
    for (let database = 0; database < DATABASES && difference === undefined; database += 1) {
      const row = yield* this.#compareRows(new RowCursor(older, database), new RowCursor(newer, database));
      difference = row && describeRawRow(copied.machine.slotSource.databaseNumbers.indexOf(database), row);
    }
    older.close();
    newer.close();
    return difference;
  }

  /** Returns the first row that one side lacks, or has with another value. */
  *#compareRows(older: RowCursor, newer: RowCursor): StoreTask<RawRow | undefined> {
    for (; ; this.#rows += 1) {
      const [one, other] = [yield* older.next(), yield* newer.next()];
      if (one === undefined || other === undefined) return (one ?? other)?.row;
      if (one.hash !== other.hash) return compareBytes(one.row.key, other.row.key) < 0 ? one.row : other.row;
    }
  }
}

/** Reads the rows of one database that must be equal in all replicas. */
class RowCursor {
  readonly #pinned: PinnedRows;
  readonly #database: number;
  #found: Omit<RawRows, "corruption"> = { rows: [], complete: false };
  #at = 0;

  constructor(pinned: PinnedRows, database: number) {
    this.#pinned = pinned;
    this.#database = database;
  }

  *next(): StoreTask<{ row: RawRow; hash: number } | undefined> {
    for (;;) {
      const row = this.#found.rows[this.#at];
      if (row === undefined) {
        if (this.#found.complete) return undefined;
        yield* this.#readMore();
        continue;
      }
      this.#at += 1;
      const hash = yield* comparedHashOf((...range) => this.#read(...range), this.#database, row);
      if (hash !== undefined) return { row, hash };
    }
  }

  *#readMore(): StoreTask {
    const last = this.#found.rows.at(-1);
    const from = last === undefined ? new Uint8Array(0) : successor(last.key);
    this.#found = yield* this.#read(this.#database, from, undefined);
    this.#at = 0;
  }

  *#read(database: number, from: Uint8Array, to: Uint8Array | undefined): StoreTask<RawRows> {
    const found = yield* waitFor<RawRows | undefined>((done) => this.#pinned.raw(database, from, to, done));
    if (found === undefined || found.corruption !== undefined)
      throw cannotReplay("the temporary files of the replay are corrupt");
    return found;
  }
}
