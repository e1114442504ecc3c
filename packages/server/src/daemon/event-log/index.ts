/**
 * event-log: saves a node's event log in files, and collects the events of all nodes.
 *
 * Invariants
 * - Nothing waits for a file while the node serves. A file that cannot be read or written causes only a warning.
 *
 * It does not: decide what is recorded or kept (`core/service/event-log` does).
 */
export { EventCollector } from "./collector.ts";
export { EventFiles } from "./files.ts";
export { recordStart, recordStop } from "./restarts.ts";
