/**
 * platform/leveldb: the engine of real nodes, LevelDB 1.23 in WebAssembly (`packages/leveldb`).
 *
 * A call passes through three classes. `LevelEngine`, on the main thread, turns it into a message. `Service`, on the
 * engine's thread, schedules it among reads, writes and compactions. `Database` calls the WebAssembly module.
 *
 * Invariants
 * - LevelDB has one thread and one stack. Background work yields to reads and writes, so that they do not wait for a
 *   compaction. While compactions are behind, each write waits for a part of them (`write-pacer.ts`).
 * - Every write batch is synced: a small one in LevelDB's log, a large one as an SSTable. A second thread waits for the
 *   sync, so that reads continue.
 * - While reads are slow, their blocks are loaded into the page cache concurrently (`cold-reads.ts`). No result depends
 *   on that: LevelDB still reads and verifies every block itself.
 * - Checksums are verified on reading. Corrupt bytes are reported with the affected rows, never skipped silently.
 * - When writes pause, SSTables with many overwritten or deleted rows are rewritten, one at a time. On a nearly full
 *   disk, that needs no pause, and few such rows. Between writes, a sweep rewrites those that are mostly garbage.
 * - No block is compressed before `setCompression`, so opening a database keeps it readable for older releases.
 * - A failed write or allocation, or background work that fails, ends the node.
 *
 * `Database` and `Service` depend on neither threads nor a real disk, so the simulator can run them.
 *
 * This module does not lock the directory against other processes. `platform/disk` does that.
 */
export { LevelBatch } from "./batch.ts";
export { ColdReads } from "./cold-reads.ts";
export { Database, type DatabaseOptions } from "./database.ts";
export { LevelEngine, type Transport } from "./engine.ts";
export type { Extent, Files, PageCacheLoader } from "./files.ts";
export { lz4 } from "./lz4.ts";
export type { Reply, Request } from "./messages.ts";
export { levelModule } from "./module.ts";
export { DATABASE_DEFAULTS, type LevelEngineOptions, openLevelEngine, type ThreadEngine } from "./open.ts";
export { Service } from "./service.ts";
