import { type MetricDefinition, metricsUnder } from "./metric.ts";

const { gauge, counter } = metricsUnder("Cross-shard requests");

export const CROSS_SHARD: readonly MetricDefinition[] = [
  counter(
    "sherd_coordinator_requests_total",
    "Requests that this node has run as the coordinator, because they used several shards or met a locked key. Compare the sum over all nodes with sherd_commands_total.",
    ({ node }) => node.coordinator.requests,
  ),
  counter(
    "sherd_coordinator_batches_total",
    "Batches in which this node has committed those requests.",
    ({ node }) => node.coordinator.batches,
  ),
  gauge(
    "sherd_coordinator_largest_batch_requests",
    "Requests in the largest of those batches.",
    ({ node }) => node.coordinator.batchRequestsMax,
  ),
  counter(
    "sherd_coordinator_fetch_rounds_total",
    "Round trips in which the coordinator has fetched rows from the shards.",
    ({ node }) => node.coordinator.rounds,
  ),
  counter(
    "sherd_coordinator_retries_total",
    "Batches that had to run again, because a key had changed or a shard did not answer.",
    ({ node }) => node.coordinator.retries,
  ),
  counter(
    "sherd_atomic_reads_total",
    "MGET, EXISTS and TOUCH commands of this node's clients that read several shards atomically.",
    ({ node }) => node.atomicReads.reads,
  ),
  counter(
    "sherd_atomic_read_conflicts_total",
    "Attempts of such reads during which a key changed. After two, the coordinator runs the read.",
    ({ node }) => node.atomicReads.conflicts,
  ),
];
