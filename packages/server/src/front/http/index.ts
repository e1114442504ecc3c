/**
 * http: the health, status and metrics endpoints for operators and orchestrators.
 *
 * Invariants: requests change nothing, and are served without accessing the disk or another node.
 */
export { openHttp } from "./open.ts";
export { startHttp } from "./server.ts";
