/**
 * event-log: the record of destructive and administrative commands, and of what has happened to replicas.
 *
 * Invariants
 * - Each node keeps its own events. Nothing is replicated, so recording needs no quorum and never delays a command.
 * - One table (`recorded-commands.ts`) says which commands are recorded. Their handlers do nothing for it.
 * - Each kind of event has its own limit, and so have the refused commands of each kind.
 * - No event contains a password, a password's hash or a control character.
 *
 * It does not: write files or ask other nodes (`daemon/event-log` does).
 */
export { CommandEvents, type CommandSender, TransactionEvents } from "./command-events.ts";
export { EventLog, type LoggedEvent } from "./event-log.ts";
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
