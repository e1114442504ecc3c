/**
 * store: the rows of all replicas of a node, between the state machines (which see them in memory only) and the engine
 * (which keeps them).
 *
 * Invariants
 * - Commands run on resident rows. `get` answers from memory or says that it cannot; `fetch` makes rows resident.
 * - A fetch never replaces what is newer: what is changed while the engine is asked stays in memory until it has answered.
 * - The engine holds each space as it was between two commands: rows, system rows and applied index go in one batch. From
 *   format level 2 on, that state can lie inside a log entry; the state machine stores its position there in a system row.
 * - One batch at a time, in the order in which they were asked for. Each carries a number; a hole among the last
 *   FLUSH_MARKERS_KEPT of them is found at open and refused.
 * - A space that is cleared goes on under another number: rows of its generations never meet, whatever is under way.
 * - A directory in memory knows all keys, those too whose rows are only in the engine: so nothing is read for keys that do
 *   not exist, nor for rows that are only replaced. After a start it is filled in the background (`key-index-scan.ts`).
 * - Numbers of spaces are never reused. Rows are deleted by a command's entry or because their space's record says
 *   `clearing`, never because they look orphaned.
 * - The time to open does not depend on the number of rows.
 *
 * It does not: know what a command is, judge expiry, or keep a log. What was applied and not flushed is lost in a
 * crash, and the log applies it again.
 */
export { MemoryEngine, type MemoryImage } from "./memory-engine.ts";
export { newRow } from "./row.ts";
export { WARMED_KEYS_MAX } from "./rows/cache-prefetcher.ts";
export { openStore } from "./store.ts";
export { type StoredPart, type StoredRow, StoredRows, type StoredSpace } from "./stored-rows.ts";
export * from "./types.ts";
