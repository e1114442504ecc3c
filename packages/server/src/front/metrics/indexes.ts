import type { IndexReport } from "../../core/node/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each } from "./samples.ts";
import { shard } from "./shards.ts";

const heading = "Search";
const { gauge, counter } = metricsUnder(heading);

/** Defines a gauge with a sample for each index. A label for the shard would make too many series. */
const perIndex = (name: string, help: string, value: (index: IndexReport) => number): MetricDefinition => ({
  name,
  type: "gauge",
  heading,
  help,
  labels: ["index"],
  collect: ({ node }) => each(node.indexes(), (index) => ({ index: index.name }), value),
});

export const INDEXES: readonly MetricDefinition[] = [
  {
    name: "sherd_indexes_ready",
    type: "gauge",
    heading,
    help: "1 if the replica could answer searches of all indexes; otherwise 0. A shard without indexes has no sample.",
    labels: ["shard"],
    collect: ({ node }) =>
      each(
        node.replicas.filter(({ indexes }) => indexes !== undefined),
        shard,
        ({ indexes }) => Number(indexes === "ready"),
      ),
  },
  perIndex(
    "sherd_index_documents",
    "Documents of the index in the shards that this node leads.",
    ({ documents }) => documents,
  ),
  perIndex(
    "sherd_index_failures",
    "How often those shards have left out a document with an invalid value since they began to build the index.",
    ({ failures }) => failures,
  ),
  perIndex("sherd_index_bytes", "Uncompressed size of the index in all replicas on this node.", ({ bytes }) => bytes),
  perIndex("sherd_index_segments", "Segments of the index in those replicas.", ({ segments }) => segments),
  perIndex(
    "sherd_index_built_ratio",
    "Share of their keys that those replicas have indexed, on average. 1 when the index is built.",
    ({ indexedShare }) => indexedShare,
  ),
  perIndex(
    "sherd_index_failed_replicas",
    "Replicas on this node whose index has failed repeatedly, and waits to be rebuilt.",
    ({ failed }) => failed,
  ),
  counter(
    "sherd_indexes_discarded_total",
    "Indexes that a replica has discarded because of corruption or an exception.",
    ({ node }) => node.indexing.discards,
  ),
  counter(
    "sherd_search_restarts_total",
    "Times that a shard has begun a search again, because its index was replaced, or the old version of a result was lost.",
    ({ node }) => node.indexing.restarts,
  ),
  counter(
    "sherd_search_pause_seconds_total",
    "Time for which searches have paused the writes of a shard until its index was current.",
    ({ node }) => node.indexing.pausedMs / 1_000,
  ),
  gauge("sherd_search_memory_bytes", "Memory of the running searches.", ({ node }) => node.indexing.searchBytes),
  gauge(
    "sherd_index_cache_bytes",
    "Size of the cached blocks of indexes. It is a part of sherd_cache_bytes.",
    ({ node }) => node.store.indexCacheBytes,
  ),
  counter(
    "sherd_index_block_reads_total",
    "Blocks of indexes that searches, updates and merges have read from the storage engine.",
    ({ node }) => node.store.indexBlockReads,
  ),
];
