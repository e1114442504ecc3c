/**
 * store: holds the rows of all replicas on a node. A row is a key with its value and metadata, or one page of a large
 * value. The rows of one replica are its `Keyspace`.
 *
 * The store is a write-back cache in front of the storage engine (LevelDB). Commands read and write rows in memory.
 * Changed rows collect in the memtable until a flush writes them to the engine. A row that is not in memory is fetched
 * from the engine before its command runs.
 *
 * Where to start
 * - `types.ts` has the interface, and `parts.ts` lists the parts behind it.
 * - A write goes from `memory-keyspace.ts` through `memory-database.ts` to `rows/memory-rows.ts`. Later `flush.ts`
 *   takes it to the engine.
 *
 * Terms
 * - A flush begins by *freezing* the memtable and the metadata that it will write. Later changes go to the next flush.
 * - A *prefix record* is a row in the engine that says whose rows a key prefix holds, and whether they are garbage.
 * - The *key expiry index* is a set of rows in the engine that list keys by expiry time. The *field expiry index* lists
 *   each hash under the earliest expiry time of its fields.
 *
 * Invariants
 * - A lookup never blocks on the engine, unless its caller has enabled that with `allowBlockingReads`.
 * - A fetch never overwrites a newer row. Rows that change during an engine read stay in memory until it completes.
 * - The engine holds each keyspace as it was between two commands, because one atomic write batch has its rows, its
 *   metadata and its applied index. At format level 1 that point is always between two log entries. From level 2 on it
 *   can be inside an entry, and the state machine stores the exact position with its metadata.
 * - Write batches run one at a time, in the order in which they were queued. Each has a sequence number, and the store
 *   refuses to open if one of the last BATCH_MARKERS_KEPT numbers is missing.
 * - The engine stores each database under its own 4-byte key prefix (`prefixes.ts`). FLUSHDB switches to a new prefix,
 *   and no prefix is reused while it has rows, so no operation in flight mixes rows from before and after it.
 * - Rows are deleted by a command, or because their prefix is recorded as garbage. They are never deleted because they
 *   look orphaned.
 * - An in-memory key index knows every key, even if its row is only in the engine. Looking up a missing key, or
 *   overwriting a key without a TTL, therefore reads nothing. There are two exceptions: in slots that have not been
 *   loaded since the start (`key-index-loader.ts`), and for the keys that a full index has omitted. Bloom filters of
 *   those keys still answer for nearly all missing keys.
 * - The time to open the store does not depend on the number of keys.
 *
 * The store does not know commands, does not decide whether a key has expired, and has no write-ahead log (WAL). A
 * crash loses the changes that were not flushed, and the replica applies them again from the node's WAL.
 */

export { PREFIX_BYTES, RowClass } from "./engine-format.ts";
export { FlushJob } from "./flush.ts";
export type { IndexRoot, StoredIndex } from "./indexes/index-root.ts";
export { SegmentFile } from "./indexes/segment-file.ts";
export { PACKED_HEADER_BYTES, PackedRowCursor } from "./packed-rows.ts";
export type { KeyedRow, KeyedRows, PageName, PinnedRows, RawRow, RawRows } from "./pinned-rows.ts";
export { successor } from "./range-reader.ts";
export { SteppedRangeRead } from "./range-steps.ts";
export {
  checksumOfRaw,
  classOfRaw,
  contentOfRaw,
  decodeRawRow,
  listedHashOf,
  nameOfRaw,
  rawKeyOf,
  rawSlotStart,
} from "./raw-row.ts";
export { newRow } from "./row.ts";
export { PREFETCH_KEYS_MAX } from "./rows/cache-prefetcher.ts";
export { KeyIndex } from "./rows/key-index.ts";
export { DatabaseSize, logicalBytesOf } from "./size/database-size.ts";
export type { MeasuredSize } from "./size/keyspace-size.ts";
export { openStore } from "./store.ts";
export { type StoredDatabase, type StoredPart, StoredRows } from "./stored-rows.ts";
export * from "./types.ts";
