/**
 * The kinds of messages between nodes (docs/formats/messages.md). The values are part of the wire format: never reuse
 * one.
 */
export const MessageTag = {
  raft: 1,
  transfer: 2,
  forward: 3,
  forwardReply: 4,
  hints: 5,
  mapRequest: 6,
  map: 7,
  published: 8,
  members: 9,
  part: 10,
  replyPull: 40,
  replyPiece: 41,
  busy: 50,
  history: 55,
  historyRequest: 56,
  stopReports: 70,
  query: 90,
  queryReply: 91,
  feedPoll: 60,
  feedStatus: 61,
  changes: 62,
  keyEvents: 63,
  comparison: 78,
  dataSizes: 79,
  diskReport: 83,
  coordinatorSaturated: 86,
  returnNotice: 88,
} as const;
