import { setTimeout as sleep } from "node:timers/promises";
import { keySlot } from "@sherd/client";
import { Semaphore } from "async-mutex";
import * as data from "../data/index.ts";
import { IN_FLIGHT_BYTES_MAX, weightOf } from "../data/limits.ts";
import { ShardBatches } from "../data/store/shard-batches.ts";
import type { Call } from "../data/store/store.ts";
import { runWorkers } from "../data/workers.ts";
import { bytesOf, type Change, changeOf, stage } from "./change.ts";
import type { Difference } from "./differences.ts";
import type { OwnKeys } from "./own-keys.ts";
import type { UndoReport } from "./report.ts";
import { Transactions } from "./transactions.ts";
import type { Fate, WriteHistory } from "./write-history.ts";

/** A key counts as this much besides its value, so that at most 8,192 are in flight. */
const KEY_BYTES = 4_096;
/** Each transaction in flight has a connection. They share their reads of the logs. */
const TRANSACTIONS_MAX = 32;
const STAGING_AT_ONCE_MAX = 16;
/** A single key is given up after this many aborts, between which the pauses grow by this step. */
const ABORTS_MAX = 20;
const PAUSE_STEP_MS = 100;
const KEEPS_CHANGING = "each of its transactions was aborted; run the command again";

export interface UndoerOptions {
  readonly store: data.Store;
  readonly history: WriteHistory;
  readonly own: OwnKeys;
  readonly report: UndoReport;
  readonly isDryRun: boolean;
  readonly catchUp: () => Promise<void>;
  readonly nowMs: () => number;
  readonly cutoffMs: (database: number) => number;
  /** Gets the old values of conflicts, and disposes of them. */
  readonly keepOld: ((records: readonly data.DataRecord[]) => Promise<void>) | undefined;
}

interface Database {
  readonly reader: data.Reader;
  readonly shards: ShardBatches;
  readonly transactions: Transactions;
}

/** Decides the outcome of each key that differs, and changes those that nobody has written since the window. */
export class Undoer {
  readonly #options: UndoerOptions;
  readonly #databases: Map<number, Promise<Database>> = new Map();
  readonly #budget: Semaphore = new Semaphore(IN_FLIGHT_BYTES_MAX);
  readonly #transactions: Semaphore = new Semaphore(TRANSACTIONS_MAX);
  readonly #staging: Semaphore = new Semaphore(STAGING_AT_ONCE_MAX);
  readonly #failures: unknown[] = [];

  constructor(options: UndoerOptions) {
    this.#options = options;
  }

  /** Resolves when the keys, which are of one database, are in flight. Rejects if earlier ones have failed. */
  async take(differences: readonly Difference[]): Promise<void> {
    if (differences.length === 0) return;
    const database = await this.#open((differences[0] as Difference).database);
    for (const part of await database.shards.split(differences, ({ key }) => key)) {
      const [, release] = await this.#budget.acquire(
        weightOf(part.reduce((sum, one) => sum + bytesOf(one) + KEY_BYTES, 0)),
      );
      if (this.#failures.length > 0) {
        release();
        throw this.#failures[0];
      }
      const changes = part.map(changeOf);
      this.#undo(database, changes, 0)
        .catch((error: unknown) => this.#failures.push(error))
        .finally(() => {
          for (const { old } of changes) if (old !== undefined) data.disposeValue(old.value);
          release();
        });
    }
  }

  /** Resolves when each key has its outcome. */
  async end(): Promise<void> {
    await this.#budget.waitForUnlock(IN_FLIGHT_BYTES_MAX);
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  #open(number: number): Promise<Database> {
    const { store, own, catchUp } = this.#options;
    const isUntouched = (change: Change): boolean => this.#fateOf(change) === "untouched";
    const open = async (): Promise<Database> => {
      const opened = number === store.database ? store : await store.openDatabase(number);
      return {
        reader: new data.Reader(await data.Source.open(opened)),
        shards: new ShardBatches(opened),
        transactions: new Transactions(opened, { own, catchUp, isUntouched }),
      };
    };
    const database = this.#databases.get(number) ?? open();
    this.#databases.set(number, database);
    return database;
  }

  #fateOf(change: Change): Fate {
    return this.#options.history.fateOf(change, keySlot(change.key));
  }

  /** After an abort, the keys are halved, so that a busy one does not hold the others up. */
  async #undo(database: Database, all: readonly Change[], aborts: number): Promise<void> {
    const { report, isDryRun, catchUp } = this.#options;
    const untouched = await this.#settleTouched(database, all);
    if (isDryRun) return this.#count(untouched);
    const changes = await this.#stage(database, untouched);
    if (changes.length === 0) return;
    if (aborts >= ABORTS_MAX) {
      for (const change of changes) report.leftOut.add({ ...change, reason: KEEPS_CHANGING });
      return this.#unstage(database, changes);
    }
    const outcome = await this.#transactions.runExclusive(() => database.transactions.run(changes));
    if (typeof outcome === "object") {
      for (const [change, reply] of outcome.refused) {
        if (change.old === undefined || change.form === "staged")
          throw database.reader.source.store.failure("storing", change.key, reply);
        change.form = "staged";
      }
      const done = new Set(outcome.sent.filter((change) => !outcome.refused.has(change)));
      this.#count([...done]);
      return this.#undo(
        database,
        changes.filter((change) => !done.has(change)),
        aborts,
      );
    }
    if (outcome === "unstaged") await this.#unstage(database, changes);
    await sleep(aborts * PAUSE_STEP_MS);
    await catchUp();
    if (changes.length === 1) return this.#undo(database, changes, aborts + 1);
    const middle = changes.length >>> 1;
    await runWorkers([changes.slice(0, middle), changes.slice(middle)], 2, (half) => this.#undo(database, half, 0));
  }

  #count(changes: readonly Change[]): void {
    const { restored, deleted } = this.#options.report;
    for (const change of changes) (change.old === undefined ? deleted : restored).add(change);
  }

  /** Reports the keys that have been written since the window, and returns the others. */
  async #settleTouched(database: Database, changes: readonly Change[]): Promise<Change[]> {
    const { report, keepOld } = this.#options;
    const byFate: Record<Fate, Change[]> = { untouched: [], undone: [], written: [] };
    for (const change of changes) byFate[this.#fateOf(change)].push(change);
    const { untouched, undone, written } = byFate;
    await this.#unstage(database, [...undone, ...written]);
    const differing = await differingNow(database.reader, written);
    const committed = undone.filter(({ isInDoubt }) => isInDoubt === true);
    this.#count(committed);
    report.alreadyUndone += undone.length - committed.length + written.length - differing.length;
    for (const change of differing) report.conflicts.add(change);
    const records = differing.flatMap(({ old }) => old ?? []);
    if (keepOld !== undefined && records.length > 0) {
      for (const change of differing) change.old = undefined;
      await keepOld(records);
    }
    return untouched;
  }

  /** Returns the changes that are ready for a transaction. */
  async #stage({ reader: { source } }: Database, changes: readonly Change[]): Promise<Change[]> {
    const { own, report, nowMs, cutoffMs } = this.#options;
    const isReady = ({ form, staged }: Change): boolean => form !== "staged" || staged !== undefined;
    const build = async (change: Change): Promise<void> => {
      const times = { nowMs: nowMs(), cutoffMs: cutoffMs(change.database) };
      const reason = await stage(change, own.beside(change.key), { source, ...times });
      if (reason !== undefined) report.leftOut.add({ ...change, reason });
    };
    const unready = changes.filter((change) => !isReady(change));
    await runWorkers(unready, STAGING_AT_ONCE_MAX, (change) => this.#staging.runExclusive(() => build(change)));
    return changes.filter(isReady);
  }

  async #unstage({ reader: { source } }: Database, changes: readonly Change[]): Promise<void> {
    const keys = changes.flatMap(({ staged }) => staged ?? []);
    for (const change of changes) change.staged = undefined;
    await source.store.callEach(keys.map((key) => callOf("DEL", key)));
  }
}

const callOf = (name: string, key: Uint8Array): Call => ({ key, command: [name, key], sends: 0, result: undefined });

/** Returns the keys that are not as they were before the window. */
async function differingNow(reader: data.Reader, changes: readonly Change[]): Promise<Change[]> {
  const [created, others] = [
    changes.filter(({ old }) => old === undefined),
    changes.filter(({ old }) => old !== undefined),
  ];
  const calls = created.map(({ key }) => callOf("EXISTS", key));
  await reader.source.store.callEach(calls);
  const results =
    others.length === 0
      ? []
      : await data.compare(
          reader,
          others.flatMap(({ old }) => old ?? []),
        );
  return [...created.filter((_, at) => calls[at]?.result !== 0), ...others.filter((_, at) => results[at] !== "same")];
}
