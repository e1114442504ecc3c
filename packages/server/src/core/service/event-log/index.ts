/**
 * event-log: the record of destructive and administrative commands, and of what has happened to replicas.
 *
 * Invariants
 * - Each node records its own events, outside Raft, so recording needs no quorum and never delays a command.
 * - One table (`recorded-commands.ts`) says which commands are recorded. Their handlers do nothing for it.
 * - Each kind of event has its own limit, and so have the refused commands of each kind.
 * - A node's sequence numbers only rise, also across crashes. Copies and cursors rely on that, and compare no clocks.
 * - No event contains a password, a password's hash or a control character.
 *
 * It does not: write files or ask other nodes (`daemon/event-log` does).
 */
export { CommandEvents, type CommandSender, TransactionEvents } from "./command-events.ts";
export { advanceCursor, headsOf, parseEventCursor } from "./cursor.ts";
export { capacityOf, EventLog, type LoggedEvent } from "./event-log.ts";
export {
  type ClusterEvents,
  EVENT_KINDS,
  EVENTS_READ_DEFAULT,
  EVENTS_READ_MAX,
  type EventQuery,
  type EventReader,
  eventHandlers,
  isEventKind,
} from "./reading.ts";
export { withoutRepeatedAttempts } from "./repeated-attempts.ts";
export {
  eventsAfter,
  type NodeEvent,
  newestFirst,
  type StreamHeads,
  streamNameOf,
  streamsOf,
  wholeStreams,
} from "./streams.ts";
