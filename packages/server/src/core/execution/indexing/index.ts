/**
 * indexing: keeps the search indexes of a replica current, and answers searches from them (docs/inside/search.md).
 * Definitions are replicated, but each replica builds its own indexes from its rows.
 *
 * Where to start: `shard-indexes.ts` is what a replica sees, `local-index.ts` maintains one index, and `shard-search.ts`
 * runs one search.
 *
 * Invariants
 * - A search shows the shard's keys at one moment after its arrival. It is complete, or it fails.
 * - In the engine, every key whose row differs from the published segments is in the journal or in a dirty slot.
 * - Nothing here changes replicated state. A damaged or outdated index is discarded and rebuilt.
 * - Without definitions, no write is observed, and nothing is stored.
 *
 * This folder does not parse queries (`search` does), encode segments (`segments`), confirm leadership (`replica`), or
 * merge the results of shards.
 */
export { DirtySlots } from "./dirty-slots.ts";
export { INDEX_LIMITS, type IndexLimits, indexLimitsFor } from "./limits.ts";
export { LocalIndex } from "./local-index.ts";
export { Marks } from "./marks.ts";
export { OldRows } from "./old-rows.ts";
export { printableName } from "./printable-name.ts";
export { type IndexingCounts, type IndexingNode, IndexResources } from "./services.ts";
export { ShardIndexes } from "./shard-indexes.ts";
export { ShardSearch } from "./shard-search.ts";
export { SharedScans } from "./shared-scans.ts";
export { Task } from "./task.ts";
