import { type MetricDefinition, metricsUnder } from "./metric.ts";

const { gauge, counter } = metricsUnder("Memory");

export const MEMORY: readonly MetricDefinition[] = [
  gauge(
    "sherd_memory_budget_bytes",
    "The node's memory budget. Compare it with process_resident_memory_bytes.",
    ({ connections }) => connections.budget.totalBytes,
  ),
  gauge(
    "sherd_cache_limit_bytes",
    "Current limit of the row cache, which gets the part of the memory budget that nothing else uses.",
    ({ connections }) => connections.serverInfo.budgetUse?.rowCacheLimitBytes ?? 0,
  ),
  gauge(
    "sherd_key_index_limit_bytes",
    "Current limit of the key index, without its Bloom filters. The index takes its memory from the row cache.",
    ({ connections }) => connections.serverInfo.budgetUse?.keyIndexLimitBytes ?? 0,
  ),
  gauge(
    "sherd_key_filters_bytes",
    "Size of the Bloom filters of the keys that did not fit into the key index. Overwriting such a key reads the disk.",
    ({ node }) => node.store.keyFilterBytes,
  ),
  gauge(
    "sherd_engine_memory_bytes",
    "Memory of the storage engine: its table cache, block cache and write batches. It never shrinks.",
    ({ connections }) => connections.serverInfo.budgetUse?.engineBytes ?? 0,
  ),
  counter(
    "sherd_memory_forced_collections_total",
    "Garbage collections that the node forced to stay within its memory budget.",
    ({ connections }) => connections.serverInfo.budgetUse?.forcedCollections ?? 0,
  ),
];
