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
