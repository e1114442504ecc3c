/**
 * Lets a lagging replica become current while clients write (docs/inside/catch-up.md).
 *
 * Invariants
 * - Clients are slowed only for a replica that makes progress, and never for an archiver.
 * - A limit delays the writes of Redis connections. Those with a deadline are refused without effect, and retried.
 *
 * This folder does not decide which entries the WAL keeps. `WalPins` and the WAL's `Retention` do.
 */

export { BacklogLimit } from "./backlog-limit.ts";
export { CatchUpPacer } from "./pacer.ts";
export { WriteGate } from "./write-gate.ts";
export { WriteLimiter } from "./write-limiter.ts";
