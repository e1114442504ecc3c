/**
 * restore: replays a base and the archived logs in scratch stores (docs/inside/archive.md). `core/archive` makes the
 * decisions, and this folder does the I/O.
 *
 * Invariants
 * - No key is handed on before the whole replay has succeeded, and its result has been checked.
 * - Memory does not grow with the base or the log. The scratch stores need disk space for all rows and the log.
 * - The log is downloaded once.
 *
 * It does not find or read objects (`archive/` does), and writes to no cluster.
 */

export { rehearse } from "./rehearse.ts";
export { openReplay } from "./source.ts";
