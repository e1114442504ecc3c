/**
 * http: the health, status and metrics endpoints for operators and orchestrators.
 *
 * Invariants: requests to these change nothing, and are served without accessing the disk or another node.
 */
export { openHttp } from "./open.ts";
export { type ExtraRoutes, startHttp } from "./server.ts";
