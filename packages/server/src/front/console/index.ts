/**
 * console: the HTTP side of the browser console: its files, its JSON routes, and a WebSocket that carries RESP.
 *
 * Invariants
 * - Every request and every WebSocket is checked by the `ConsoleService` first.
 * - Every response has the content security policy, and none has a CORS header.
 * - HTTP requests change nothing. Changes are commands on the WebSocket, which is an ordinary `Connection`.
 *
 * It does not: decide who may do what, or know what the routes return.
 */
export { consoleRoutes } from "./routes.ts";
export { type Admitted, type ConsoleRequest, type ConsoleService, Refused } from "./service.ts";
