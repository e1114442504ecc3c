/**
 * platform/leveldb: the engine of real nodes, LevelDB 1.23 in WebAssembly (`packages/leveldb`).
 *
 * Invariants
 * - LevelDB has one thread and one stack. Background work yields to reads and writes, so that they do not wait for a
 *   compaction.
 * - Every batch is synced: a small one in LevelDB's log, a large one as a table. A second thread waits for the disk
 *   meanwhile.
 * - Checksums are verified on reading. Corrupt bytes are reported with the affected rows, never skipped silently.
 * - When batches pause, tables that are largely garbage are rewritten, one at a time. After that the thread sleeps
 *   until it is asked.
 * - A failed write, or background work that fails, ends the node.
 *
 * `Database` and `Service` depend on neither threads nor a real disk, so the simulator can run them.
 *
 * It does not: lock the directory against other processes; the data directory's lock does (`platform/disk`).
 */
export { LevelBatch } from "./batch.ts";
export { Database, type DatabaseOptions } from "./database.ts";
export { LevelEngine, type Transport } from "./engine.ts";
export type { Files } from "./files.ts";
export type { Reply, Request } from "./messages.ts";
export { DATABASE_DEFAULTS, type LevelEngineOptions, levelModule, openLevelEngine, type ThreadEngine } from "./open.ts";
export { Service } from "./service.ts";
