import { type MetricDefinition, metricsUnder } from "./metric.ts";

const { gauge, counter, histogram } = metricsUnder("Storage");

export const STORAGE: readonly MetricDefinition[] = [
  histogram(
    "sherd_log_sync_duration_seconds",
    "Time that each write to the write-ahead log took to become durable.",
    ({ node }) => node.wal.syncs,
  ),
  gauge(
    "sherd_disk_oldest_operation_seconds",
    "Time for which the oldest disk operation of the write-ahead log or the storage engine has not completed.",
    ({ node }) => (node.diskHealth.oldest?.ageMs ?? 0) / 1_000,
  ),
  gauge("sherd_disk_stuck", "1 if a disk operation hangs, so that the node is not ready; otherwise 0.", ({ node }) =>
    Number(node.diskHealth.state === "stuck"),
  ),
  gauge(
    "sherd_disk_slow",
    "1 if the node gives up its leaderships because its disk is slow; otherwise 0.",
    ({ node }) => Number(node.diskHealth.state === "slow" || node.diskHealth.state === "stalled"),
  ),
  gauge(
    "sherd_disk_leadership_backoff_seconds",
    "Time for which the disk must stay healthy before the node takes leaderships back.",
    ({ node }) => node.diskHealth.backoffMs / 1_000,
  ),
  counter(
    "sherd_log_written_bytes_total",
    "Bytes written to the write-ahead log.",
    ({ node }) => node.wal.writtenBytes,
  ),
  counter("sherd_log_entries_total", "Entries written to the write-ahead log.", ({ node }) => node.wal.entries),
  gauge(
    "sherd_log_retained_bytes",
    "Bytes of the write-ahead log that cannot be truncated yet.",
    ({ node }) => node.walRetainedBytes,
  ),
  gauge(
    "sherd_memtable_bytes",
    "Size of the changed rows that have not been flushed to the storage engine yet.",
    ({ node }) => node.store.memtableBytes,
  ),
  gauge(
    "sherd_cache_bytes",
    "Size of the row cache, which holds rows that are also in the storage engine.",
    ({ node }) => node.store.cacheBytes,
  ),
  gauge(
    "sherd_pinned_bytes",
    "Size of the memory blocks that cannot be evicted, because they hold rows that running commands still need.",
    ({ node }) => node.store.pinnedBytes,
  ),
  gauge(
    "sherd_store_filters_bytes",
    "Size of the in-memory key index, which tells without a disk read whether a key exists.",
    ({ node }) => node.store.keyIndexBytes,
  ),
  counter("sherd_cache_hits_total", "Row reads that were served from memory.", ({ node }) => node.store.cacheHits),
  counter("sherd_cache_misses_total", "Rows read from the storage engine.", ({ node }) => node.store.cacheMisses),
  counter("sherd_flushes_total", "Flushes of changed rows to the storage engine.", ({ node }) => node.store.flushes),
  counter("sherd_flushed_rows_total", "Rows flushed to the storage engine.", ({ node }) => node.store.flushedRows),
  histogram(
    "sherd_engine_write_duration_seconds",
    "Time from adding the first row to a write batch until the storage engine has made the batch durable. Covers the write batches of flushes, of incoming snapshots and of the background deletion of unused rows.",
    ({ node }) => node.store.engineWrites,
  ),
  counter(
    "sherd_engine_written_bytes_total",
    "Bytes of keys and values written to the storage engine.",
    ({ node }) => node.store.engineWrittenBytes,
  ),
];
