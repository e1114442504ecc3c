import { movesTo, slotCountOf } from "../../core/replication/cluster/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";

const { gauge, counter } = metricsUnder("Moving slots");

export const MOVES: readonly MetricDefinition[] = [
  gauge("sherd_cluster_shards", "Shards that own slots.", ({ node }) => node.map.shards.length),
  gauge("sherd_move_remaining_slots", "Slots that still have to move to another shard.", ({ node: { map } }) =>
    map.reshard === undefined ? 0 : slotCountOf(movesTo(map, map.reshard.target)),
  ),
  gauge(
    "sherd_move_stalled_seconds",
    "Time for which this node, as the coordinator, has made no progress in moving slots. 0 if it is making progress or is not moving any.",
    ({ node }) => (node.move?.stalledMs ?? 0) / 1_000,
  ),
  counter(
    "sherd_moved_slots_total",
    "Slots that this node has moved as the coordinator.",
    ({ node }) => node.coordinator.movedSlots,
  ),
  counter(
    "sherd_moved_bytes_total",
    "Bytes that this node has copied as the coordinator in order to move slots, including those of failed attempts.",
    ({ node }) => node.coordinator.movedBytes,
  ),
  counter(
    "sherd_move_failures_total",
    "Failed or cancelled attempts to move a range of slots, or to delete the rows that a move has left behind.",
    ({ node }) => node.coordinator.failedTransfers,
  ),
];
