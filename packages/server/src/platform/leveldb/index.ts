/**
 * platform/leveldb: the engine of real nodes, LevelDB 1.23 in WebAssembly (`packages/leveldb`).
 *
 * Invariants
 * - LevelDB has one thread and one stack. Background work lets reads and writes in, so that nobody waits for a compaction.
 * - Every batch is synced: a small one in LevelDB's log, a large one as a table. A second thread waits for the disk meanwhile.
 * - What is read is verified. Bytes that cannot be read are reported with the rows concerned, never left out silently.
 * - When batches pause, tables that are largely garbage are rewritten, one at a time. After that the thread sleeps until it is asked.
 * - A failed write, or background work that fails, ends the node.
 *
 * `Database` and `Service` know no thread and no disk: the simulator runs them on its own.
 *
 * It does not: lock the directory against other processes; the data directory's lock does (`platform/disk`).
 */
export { Database, type DatabaseOptions } from "./database.ts";
export { LevelEngine, type Transport } from "./engine.ts";
export type { Files } from "./files.ts";
export type { Reply, Request } from "./messages.ts";
export { DATABASE_DEFAULTS, type LevelEngineOptions, levelModule, openLevelEngine } from "./open.ts";
export { Service } from "./service.ts";
