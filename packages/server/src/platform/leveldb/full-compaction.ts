import { DISK_RESERVE_BYTES } from "../../core/base/index.ts";
import { type FullCompactionAction, type FullCompactionStatus, isCompacting } from "../../core/env/index.ts";
import type { Database } from "./database.ts";

const NONE: FullCompactionStatus = {
  state: "none",
  tables: 0,
  tablesDone: 0,
  tablesWithoutSpace: 0,
  corruptTables: 0,
  bytesBefore: 0,
  bytes: 0,
};

/** Tables are rewritten only with this much free disk space, because a failed write of the manifest ends the node. */
export const REWRITE_FREE_BYTES_MIN: number = 1 << 20;

/** Without compression the tables grow, which must end well before the node would refuse writes. */
const FREE_BYTES_KEPT_WHILE_GROWING = 2 * DISK_RESERVE_BYTES;

/** Drives `packages/leveldb/src/full_compaction.h`. Only `step` calls the database, so the rest may be nested in it. */
export class FullCompaction {
  readonly #database: Database;
  #status: FullCompactionStatus = NONE;
  #mustBegin = false;

  constructor(database: Database) {
    this.#database = database;
  }

  get canStep(): boolean {
    return this.#status.state === "running";
  }

  control(action: FullCompactionAction): FullCompactionStatus {
    if (action === "start" && !isCompacting(this.#status)) {
      this.#status = { ...NONE, state: "running" };
      this.#mustBegin = true;
    }
    if (action === "stop" && isCompacting(this.#status)) this.#update({ state: "stopped" });
    return this.#status;
  }

  /** Call this after anything for which a table may have waited. */
  retry(): void {
    if (this.#status.state === "waiting") this.#update({ state: "running" });
  }

  /** Handles one table. It uses at most half of the disk's free space, because others keep writing. */
  step(freeBytes: number): void {
    const database = this.#database;
    if (this.#mustBegin) return this.#begin();
    const usableBytes = freeBytes - (database.compresses ? 0 : FREE_BYTES_KEPT_WHILE_GROWING);
    const isDiskFull = freeBytes < REWRITE_FREE_BYTES_MIN;
    const hasHandledTable = !isDiskFull && database.stepFullCompaction(Math.max(0, usableBytes / 2));
    // It was stopped and started again during the step.
    if (this.#mustBegin) return;
    const { tablesLeft, tablesWithoutSpace, corruptTables, bytes } = database.fullCompactionProgress();
    const tablesDone = this.#status.tables - tablesLeft - tablesWithoutSpace - corruptTables;
    this.#update({ tablesDone, tablesWithoutSpace, corruptTables, bytes });
    if (isDiskFull) this.#update({ state: "ended", tablesWithoutSpace: tablesWithoutSpace + tablesLeft });
    else if (!hasHandledTable) this.#update({ state: tablesLeft > 0 ? "waiting" : "ended" });
  }

  #begin(): void {
    this.#mustBegin = false;
    this.#database.beginFullCompaction();
    const { tablesLeft, bytes } = this.#database.fullCompactionProgress();
    this.#update({ tables: tablesLeft, bytesBefore: bytes, bytes });
  }

  #update(change: Partial<FullCompactionStatus>): void {
    this.#status = { ...this.#status, ...change };
  }
}
