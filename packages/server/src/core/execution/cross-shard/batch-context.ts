import { DATABASES, databaseOf, LEVEL_NEWEST, type Slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { UnlinkedPage } from "../../storage/btree/index.ts";
import type { ScannedKey } from "../../storage/store/index.ts";
import type { DatabaseChanges, Scripts } from "../commands/index.ts";
import type { ScriptDependencies } from "../scripting/index.ts";
import { Databases, NO_WRITER, type PageBudget, RowContext, ShardPages } from "../state-machine/index.ts";
import type { BatchRows } from "./batch-rows.ts";
import type { RunningRequest, Shards } from "./types.ts";
import type { UndoLog } from "./undo-log.ts";
import type { WholeKeyspace } from "./whole-keyspace.ts";

interface Dependencies {
  readonly env: Env;
  readonly scripts: Pick<ScriptDependencies, "meter">;
  readonly shards: Shards;
  readonly running: RunningRequest;
  readonly undo: UndoLog;
  readonly rows: BatchRows;
  readonly whole: WholeKeyspace;
  /** The counter of the coordinator's own range of value ids. */
  readonly valueIds: { next: number };
}

/** The work of visiting one key that the batch has written. */
const WRITTEN_KEY_WORK_BYTES = 128;

/** The shards count their keys when they apply the changes. */
const NO_COUNTS = {
  change: (): void => undefined,
  changeExpiring: (): void => undefined,
  changeHashesWithTtls: (): void => undefined,
  keysIn: (): number => 0,
};

/** The pages of all shards. Unlinked pages are reported to their shard, which has the garbage collection queue. */
class BatchPages extends ShardPages {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies, budget: PageBudget) {
    super(deps.rows, budget);
    this.#deps = deps;
  }

  override seedsOf(slot: Slot): readonly [number, number] {
    return this.#deps.shards.seedsOf(slot);
  }

  override allocateValueId(): number {
    const { valueIds } = this.#deps;
    valueIds.next += 1;
    return valueIds.next - 1;
  }

  override unlink(slot: Slot, valueId: number, pages: readonly UnlinkedPage[]): void {
    this.#deps.rows.unlink(slot, valueId, pages);
  }
}

/**
 * The context of commands on the coordinator. It is a shard's context over the rows of the whole cluster, so commands
 * have the same code and the same limits. Its "store" numbers databases as clients did when the batch began.
 */
export class BatchContext extends RowContext implements DatabaseChanges {
  override readonly databases: DatabaseChanges = this;
  readonly swaps: (readonly [number, number])[] = [];
  readonly #deps: Dependencies;
  readonly #databaseNumbers: Databases;

  constructor(deps: Dependencies, scripts: Scripts) {
    const numbers = new Databases();
    super(
      deps.env,
      deps.rows,
      NO_COUNTS,
      numbers,
      scripts,
      deps.scripts.meter,
      (budget) => new BatchPages(deps, budget),
    );
    this.#deps = deps;
    this.#databaseNumbers = numbers;
    this.level = LEVEL_NEWEST;
  }

  override isUnexpired(expiresAtMs: number): boolean {
    const isUnexpired = super.isUnexpired(expiresAtMs);
    const { running } = this.#deps;
    if (isUnexpired && expiresAtMs > 0) running.validUntilMs = Math.min(running.validUntilMs, expiresAtMs);
    if (!isUnexpired) running.writer = NO_WRITER;
    return isUnexpired;
  }

  override keyCount(slot: Slot): number | undefined {
    return this.#deps.whole.keyCount(databaseOf(slot));
  }

  override keysOf(slot: Slot): readonly ScannedKey[] | undefined {
    if (!this.#chargeWritten()) return undefined;
    const keys = this.#deps.whole.keysOf(databaseOf(slot));
    return keys === null ? this.failOnLongKeys() : keys?.filter(({ expiresAtMs }) => this.isUnexpired(expiresAtMs));
  }

  clear(database: number | undefined): void {
    if (!this.#changeAllShards()) return;
    for (let number = 0; number < DATABASES; number += 1) {
      if (database !== undefined && number !== this.#databaseNumbers.physicalNumberOf(database)) continue;
      this.#chargeWritten();
      this.#deps.rows.clearDatabase(number);
    }
  }

  #chargeWritten(): boolean {
    return this.charge(this.#deps.rows.written.size * WRITTEN_KEY_WORK_BYTES);
  }

  swap(one: number, other: number): void {
    if (!this.#changeAllShards()) return;
    const exchange = (): void => this.#databaseNumbers.swap(one, other, 0, this.level);
    exchange();
    this.#deps.undo.add(exchange);
    this.#deps.undo.push(this.swaps, [one, other]);
  }

  #changeAllShards(): boolean {
    const { whole, shards, running } = this.#deps;
    for (const group of shards.all) running.writtenShards.add(group);
    return whole.requireLock();
  }
}
