import { type MetricDefinition, metricsUnder } from "./metric.ts";

const { gauge, counter } = metricsUnder("Cross-shard requests");

export const CROSS_SHARD: readonly MetricDefinition[] = [
  counter(
    "sherd_coordinator_requests_total",
    "Requests that this node has run as the coordinator, because they used several shards or a key that a cross-shard batch had locked. Compare the sum over all nodes with sherd_commands_total.",
    ({ node }) => node.coordinator.requests,
  ),
  counter(
    "sherd_coordinator_batches_total",
    "Cross-shard batches that this node has committed as the coordinator. Each is one two-phase commit for several requests.",
    ({ node }) => node.coordinator.batches,
  ),
  gauge(
    "sherd_coordinator_largest_batch_requests",
    "Requests in the largest cross-shard batch that this node has committed.",
    ({ node }) => node.coordinator.batchRequestsMax,
  ),
  counter(
    "sherd_coordinator_fetch_rounds_total",
    "Round trips in which the coordinator has fetched rows from the shards.",
    ({ node }) => node.coordinator.rounds,
  ),
  counter(
    "sherd_coordinator_retries_total",
    "Cross-shard batches that had to run again, because a key had changed or a shard did not answer.",
    ({ node }) => node.coordinator.retries,
  ),
  counter(
    "sherd_atomic_reads_total",
    "MGET, EXISTS and TOUCH commands of this node's clients that read several shards atomically.",
    ({ node }) => node.atomicReads.reads,
  ),
  counter(
    "sherd_atomic_read_conflicts_total",
    "Attempts of an atomic MGET, EXISTS or TOUCH that failed because a key changed meanwhile. After two failed attempts, the coordinator runs the command.",
    ({ node }) => node.atomicReads.conflicts,
  ),
];
