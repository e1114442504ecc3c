/**
 * console: the service behind the browser console. It checks each request, asks all nodes for their reports over the
 * links between nodes, and combines them with the model of `sherd status`.
 *
 * Invariants
 * - Every request is checked on its own, against the current users. There are no sessions and no cookies.
 * - A password never leaves the node that received it.
 * - Reports need no quorum, and a node that does not reply delays them by at most STATUS_TIMEOUT_MS.
 *
 * It does not: speak HTTP (`front/console` does), or define who may see what (`core/service/console` does).
 */
export { openConsole } from "./open.ts";
