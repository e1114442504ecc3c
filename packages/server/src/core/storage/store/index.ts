/**
 * store: holds the rows of all replicas on a node. State machines read and write rows in memory; the store caches them
 * from the storage engine (LevelDB) and flushes changes back to it. `types.ts` has the interface.
 *
 * Invariants
 * - Commands run only on rows in memory. `fetch` reads them from the engine. A lookup makes a blocking read from the
 *   engine only if its caller has enabled that with `allowBlockingReads`.
 * - A fetch never overwrites a newer row. Rows that change during an engine read stay in memory until it completes.
 * - The engine holds each keyspace as it was between two commands: its rows, system rows and applied index are written
 *   in one batch. At format level 1 that is always between two log entries. From level 2 on it can be inside an entry,
 *   and a system row of the state machine has the exact position.
 * - Write batches run one at a time, in the order in which they were queued. Each has a sequence number, and the store
 *   refuses to open if one of the last BATCH_MARKERS_KEPT numbers is missing.
 * - A cleared database continues under a new id, so operations in flight never mix rows of two generations.
 * - The key index knows every key, including those whose rows are only in the engine. Looking up a missing key or
 *   overwriting a key without a TTL therefore reads nothing. The exceptions are the time after a start, while the index
 *   is loaded in the background (`key-index-loader.ts`), and an index that has reached its size limit.
 * - Keyspace ids are never reused. Rows are deleted by a command or because their keyspace record marks them as
 *   garbage, never because they look orphaned.
 * - The time to open the store does not depend on the number of keys.
 *
 * The store does not know commands, does not decide whether a key has expired, and has no write-ahead log (WAL). A
 * crash loses the changes that were not flushed, and the replica applies them again from the node's WAL.
 */
export { MemoryEngine, type MemoryImage } from "./memory-engine.ts";
export type { KeyedRow, KeyedRows, PageName, PinnedRows } from "./pinned-rows.ts";
export { newRow } from "./row.ts";
export { PREFETCH_KEYS_MAX } from "./rows/cache-prefetcher.ts";
export { openStore } from "./store.ts";
export { type StoredDatabase, type StoredPart, type StoredRow, StoredRows } from "./stored-rows.ts";
export * from "./types.ts";
