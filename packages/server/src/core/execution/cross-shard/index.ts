/**
 * Runs a batch of requests on the keys of several shards, with the ordinary command code (docs/inside/cross-shard.md).
 * A row of another shard is just a row that is not in memory, so no command has code of its own for this.
 *
 * Invariants
 * - A complete batch has the results that one shard with all keys would give for the same requests in the same order.
 * - Every key whose stored row has influenced a result is among the reads of its shard's part, with the version that
 *   was used. So the cache may be wrong at any time: a wrong row costs a round or a retry, never a wrong result.
 * - Pages are valid for one version of their key, and are dropped with it.
 *
 * This folder sends no messages and knows no leaders. `replication/coordinator` does that.
 */
export { type BatchDependencies, CrossShardBatch } from "./batch.ts";
export { cacheWrites, type ShardPart, setVersions, splitByShard } from "./batch-changes.ts";
export { BatchFetches, type ShardFetch } from "./batch-fetches.ts";
export { BatchRows } from "./batch-rows.ts";
export { ScriptTextCache } from "./batch-scripts.ts";
export { type CachedKey, REMOTE_ROW_CACHE_BYTES, RemoteRowCache } from "./remote-row-cache.ts";
export type { BatchRequest, RequestResult, Shards } from "./types.ts";
