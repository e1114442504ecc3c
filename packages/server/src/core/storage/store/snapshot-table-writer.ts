import { coverageProbe } from "../../base/index.ts";
import type { Engine, Env, Ingestion, PackedRows } from "../../env/index.ts";
import { prefixStart, type RowCodec } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { PrefixStatus } from "./prefix-records.ts";
import type { Prefixes } from "./prefixes.ts";
import { putProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface TableWriterDependencies {
  readonly env: Env;
  readonly engine: Engine;
  readonly codec: RowCodec;
  readonly writes: WriteQueue;
  readonly prefixes: Prefixes;
  /** Chunks are collected until their rows have this size. */
  readonly tableBytes: number;
}

/** Consecutive chunks of one database, which are written together. */
interface Table {
  readonly database: MemoryDatabase;
  readonly rows: Ingestion;
  bytes: number;
  /** The progress after the last of the chunks. */
  progress: SnapshotProgress;
}

/** One table can be filled while another is being written. */
const TABLES_MAX = 2;

/**
 * Makes the verified rows of an incoming snapshot durable, several chunks at a time. For each table it writes the
 * prefix record if necessary, then the rows, and then the progress. After a crash, the engine may therefore have more
 * rows than the progress says. The resumed transfer writes the same rows again.
 */
export class SnapshotTableWriter {
  readonly #dependencies: TableWriterDependencies;
  readonly #keyspace: MemoryKeyspace;
  /** The databases whose prefix records are in SSTables before the next table is written. */
  readonly #recordsInTables: Set<MemoryDatabase> = new Set();
  #filling: Table | undefined;
  #queuedTables = 0;
  #onRoom: (() => void) | undefined;

  constructor(dependencies: TableWriterDependencies, keyspace: MemoryKeyspace) {
    this.#dependencies = dependencies;
    this.#keyspace = keyspace;
  }

  /** Calls `onRoom`, possibly at once, when the next chunk may be added. */
  add(database: MemoryDatabase, rows: PackedRows, progress: SnapshotProgress, onRoom: () => void): void {
    const { engine, tableBytes } = this.#dependencies;
    if (this.#filling?.database !== database) this.endTable();
    this.#filling ??= { database, rows: engine.ingest(prefixStart(database.prefix)), bytes: 0, progress };
    this.#filling.rows.add(rows);
    this.#filling.bytes += rows.bytes.length;
    this.#filling.progress = progress;
    if (this.#filling.bytes >= tableBytes) this.endTable();
    if (this.#queuedTables < TABLES_MAX) onRoom();
    else this.#onRoom = onRoom;
  }

  /** Puts the collected rows into the write queue. They are discarded if the snapshot is dropped or corrupt by then. */
  endTable(): void {
    const table = this.#filling;
    if (table === undefined) return;
    this.#filling = undefined;
    this.#queuedTables += 1;
    const asTable = table.bytes >= this.#dependencies.tableBytes;
    if (asTable) coverageProbe("store: chunks are written as a table");
    this.#queueRecord(table.database, asTable);
    this.#queueRows(table, asTable);
  }

  get #isWanted(): boolean {
    return this.#keyspace.lifecycle.state === "incoming";
  }

  /** A table survives the loss of the engine's log. So must its prefix record, or the prefix would be used again. */
  #queueRecord(database: MemoryDatabase, needsTable: boolean): void {
    const { writes, prefixes } = this.#dependencies;
    if (needsTable ? this.#recordsInTables.has(database) : database.hasPrefixRecord) return;
    if (needsTable) this.#recordsInTables.add(database);
    writes.add({
      needsTable,
      begin: () => this.#isWanted,
      fill: (batch) => {
        prefixes.putNew(batch, database, PrefixStatus.incoming);
        return true;
      },
      written: () => undefined,
    });
  }

  #queueRows({ rows, bytes, progress }: Table, asTable: boolean): void {
    const { env, codec, writes } = this.#dependencies;
    let isDurable = false;
    writes.add({
      begin: () => {
        if (!this.#isWanted) {
          rows.discard();
          this.#onTableDone();
          return false;
        }
        writes.writtenBytes += bytes;
        rows.write(asTable, () => {
          isDurable = true;
          env.requestIteration();
        });
        return true;
      },
      get mustWait() {
        return !isDurable;
      },
      fill: (batch) => {
        if (this.#isWanted) putProgress(codec, batch, this.#keyspace.prefix, progress);
        return true;
      },
      written: () => this.#onTableDone(),
    });
  }

  #onTableDone(): void {
    this.#queuedTables -= 1;
    if (this.#queuedTables >= TABLES_MAX) return;
    const onRoom = this.#onRoom;
    this.#onRoom = undefined;
    onRoom?.();
  }
}
