/**
 * event-log: saves a node's event log in files, copies it to other nodes, summarizes logins, and collects the events of all nodes.
 *
 * Invariants
 * - Nothing waits for a file while the node serves. A file that cannot be read or written causes only a warning.
 *
 * It does not: decide what is recorded or kept (`core/service/event-log` does).
 */
export { openEventLog, openEventService } from "./open.ts";
export { recordStart, recordStop } from "./restarts.ts";
export type { EventService } from "./service.ts";
