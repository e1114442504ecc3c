/**
 * client: the parts of one client of the proxy. `Input` parses its commands, `Output` writes its replies, and `Upstream`
 * keeps a connection to the proxy's node, in the state that the client has given it. `Watchdog` gives each exchange
 * on that connection a deadline, and hedges it. `PendingWrites` orders the client's writes with those of other clients.
 * `LaneAccess` decides when the client may use shared connections instead. `Gathering` holds a job back while more
 * requests are about to arrive.
 *
 * Whatever waits is a generator (`Task`). It yields until its condition holds, and the client resumes it after every
 * event, so it must check the condition again.
 *
 * It does not: decide which commands are sent together, or whether one may be repeated.
 */

export type { Shared, Task } from "./context.ts";
export type { Exchange, ExchangeOptions } from "./exchange.ts";
export { Gathering } from "./gathering.ts";
export { Handshakes } from "./handshakes.ts";
export { HedgeBudget } from "./hedge-budget.ts";
export { Input } from "./input.ts";
export { LaneAccess } from "./lane-access.ts";
export { Output } from "./output.ts";
export { PendingWrites } from "./pending-writes.ts";
export { RoundCosts } from "./round-costs.ts";
export { Upstream } from "./upstream.ts";
