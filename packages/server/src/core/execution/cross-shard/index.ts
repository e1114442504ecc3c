/**
 * Runs a cross-shard batch ("batch" in this folder) on the coordinator, with the ordinary command code
 * (docs/inside/cross-shard.md). To a command, a row of another shard is just a row that is not in memory, so no command
 * needs code of its own for this.
 *
 * The technique is optimistic concurrency control with speculative execution:
 *
 * 1. `CrossShardBatch` runs the requests on cached rows, which may be stale, and buffers their writes (`BatchRows`).
 * 2. `BatchFetches` asks the shards to confirm the rows that were used, and to send the missing ones. If a request has
 *    used a wrong row, that request and all later ones are undone (`UndoLog`) and run again. A batch whose rows are likely
 *    to be right skips this step.
 * 3. `splitByShard` turns the reads and writes of the complete batch into one `prepare` for each shard.
 *
 * Invariants
 * - A complete batch has the same results as one shard with all keys that runs the same requests in the same order.
 * - If a stored row has influenced a result, its key and version are in the `prepare`, and the shard validates them.
 *   The cache may therefore be stale at any time: a stale row costs another fetch or a retry, never a wrong result.
 * - Cached pages belong to one version of their key's row, and are dropped with it.
 *
 * This folder sends no messages and knows no leaders. `replication/coordinator` does that.
 */
export { type BatchDependencies, CrossShardBatch } from "./batch.ts";
export { cacheWrites, setVersions, splitByShard } from "./batch-changes.ts";
export { BatchContext } from "./batch-context.ts";
export { BatchFetches, type ShardFetch, type WrongRows } from "./batch-fetches.ts";
export { BatchRows } from "./batch-rows.ts";
export { ScriptTextCache } from "./batch-scripts.ts";
export { BatchSubscribers } from "./batch-subscribers.ts";
export { EscalatedPipelines } from "./escalated-pipelines.ts";
export { type CachedKey, REMOTE_ROW_CACHE_BYTES, RemoteRowCache } from "./remote-row-cache.ts";
export type { BatchRequest, RequestResult, Shards } from "./types.ts";
