/**
 * http: the health, status and metrics endpoints for operators and orchestrators.
 *
 * Invariant: a request changes nothing, and never waits for another node. Only `/status?usage` reads from the disk.
 */
export { openHttp } from "./open.ts";
export { type ExtraRoutes, startHttp } from "./server.ts";
