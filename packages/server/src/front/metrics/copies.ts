import { nodeOf } from "../../core/replication/cluster/index.ts";
import { COPY_FAILURES, type CopyStatus } from "../../core/replication/replica/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, one } from "./samples.ts";
import { shard } from "./shards.ts";

const heading = "Copies to replicas";

/** Defines a gauge with a sample for each copy that this node sends, while its value is known. */
const perCopy = (name: string, help: string, value: (copy: CopyStatus) => number | undefined): MetricDefinition => ({
  name,
  type: "gauge",
  heading,
  help,
  labels: ["shard", "peer", "phase"],
  collect: ({ node: { replicas, map } }) =>
    replicas.flatMap((replica) =>
      (replica.copies ?? []).flatMap((copy) => {
        const node = nodeOf(map, replica.group, copy.replica);
        const peer = node && map.nodes.get(node)?.name;
        const number = value(copy);
        return number === undefined || peer === undefined
          ? []
          : one(number, { ...shard(replica), peer, phase: copy.phase });
      }),
    ),
});

const { gauge } = metricsUnder(heading);

export const COPIES: readonly MetricDefinition[] = [
  gauge("sherd_copy_slows_writes", "1 while this node slows writes so that a replica can catch up.", ({ node }) =>
    Number(node.problems.some(({ kind }) => kind === "writes-slowed")),
  ),
  gauge(
    "sherd_copy_impossible",
    "1 while this node lacks the room to send or receive a copy, or leads a replica that is too slow to catch up.",
    ({ node }) => Number(node.problems.some(({ kind }) => kind === "copy-impossible")),
  ),
  perCopy(
    "sherd_copy_done_bytes",
    "Uncompressed bytes that the peer has stored. The phase is waiting, copying, interrupted or catching-up.",
    ({ bytes }) => bytes,
  ),
  perCopy("sherd_copy_size_bytes", "Estimated uncompressed size of the copy.", ({ totalBytes }) => totalBytes),
  perCopy(
    "sherd_copy_bytes_per_second",
    "Rate of the copy over the last 30 s.",
    ({ bytesPerSecond }) => bytesPerSecond,
  ),
  perCopy(
    "sherd_copy_remaining_entries",
    "Entries that the peer lacks while it catches up.",
    ({ entriesLeft }) => entriesLeft,
  ),
  perCopy("sherd_copy_remaining_seconds", "Estimated time until the end of the phase.", ({ remainingMs }) =>
    remainingMs === undefined ? undefined : remainingMs / 1_000,
  ),
  {
    name: "sherd_copy_restarts_total",
    type: "counter",
    heading,
    help: "Copies that began again from their start. Either the sender or the receiver counts each.",
    labels: ["cause"],
    collect: ({ node }) =>
      each(
        Object.keys(COPY_FAILURES),
        (cause) => ({ cause }),
        (cause) => node.copyRestarts.get(cause) ?? 0,
      ),
  },
];
