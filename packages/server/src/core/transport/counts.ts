import type { Link } from "./link.ts";

/** Counters since the process started. The property names become part of metric names. */
export const newCounts = (): Record<CountName, number> => ({
  peerMessagesSent: 0,
  peerMessagesReceived: 0,
  peerMessagesDropped: 0,
  peerBytesSent: 0,
  peerBytesReceived: 0,
  peerDials: 0,
  peerRefusals: 0,
  peerBrokenStreams: 0,
});

type CountName =
  | `peerMessages${"Sent" | "Received" | "Dropped"}`
  | `peerBytes${"Sent" | "Received"}`
  | "peerDials"
  | "peerRefusals"
  | "peerBrokenStreams";

/** The present state of the links, for metrics. */
export function gaugesOf(links: Iterable<Link>): { readonly peerQueuedBytes: number; readonly peersUp: number } {
  const gauges = { peerQueuedBytes: 0, peersUp: 0 };
  for (const link of links) {
    gauges.peerQueuedBytes += link.queue.bytes;
    if (link.up) gauges.peersUp += 1;
  }
  return gauges;
}
