/**
 * leadership: which node leads which group, as far as Raft leaves it open, and what nodes tell each other for it.
 *
 * Invariants
 * - Hints may be lost or late: none decides anything that must be right.
 * - A living leader is never disturbed: this node campaigns at once only when the leader's process is certainly gone.
 *
 * It does not: elect anybody (the Raft core does), or send requests to leaders (`routing/`).
 */
export type { CatchUp } from "./catch-up.ts";
export type { ClockWatch } from "./clock-watch.ts";
export { databasesOf, type LeaderHint, LeaderHints } from "./hints.ts";
export { Leadership } from "./leadership.ts";
