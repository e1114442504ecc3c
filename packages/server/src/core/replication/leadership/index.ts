/**
 * Decides where the leaders run, as far as Raft leaves that open, and tells the other nodes with periodic leader hints.
 *
 * Invariants
 * - Hints may be lost or delayed, so correctness never depends on them.
 * - The node's time steps only if a majority of the wall clocks agrees.
 * - The meta group's leader gives way only if its node is ineligible or its replica must go.
 * - A replica that lags in applying gets a leadership only from a leader that cannot go on, and keeps one that it has won
 *   only while no other voter can serve.
 * - Among equally healthy members, one that can answer searches leads. Health and shutdowns never wait for an index.
 * - A live leader is never disrupted: this node campaigns early only if the leader's process has certainly exited.
 *
 * This folder does not count votes (the Raft core does) or send requests to leaders (`routing/` does).
 */

export { type BusyLimits, BusyNodes, FULL_LINK_VALID_MS } from "./busy-nodes.ts";
export { CatchUp } from "./catch-up.ts";
export { ClockVotes } from "./clock-votes.ts";
export { type ClockState, ClusterClock } from "./cluster-clock.ts";
export { Elections } from "./elections.ts";
export { ExecutionLoad } from "./execution-load.ts";
export { FullDiskHandover } from "./full-disk-handover.ts";
export { databasesOf, type LeaderHint, LeaderHints } from "./hints.ts";
export type { Candidate } from "./leader-choice.ts";
export { LeaderEligibility } from "./leader-eligibility.ts";
export { LeaderReturn } from "./leader-return.ts";
export { Leadership } from "./leadership.ts";
export { Quiescence } from "./quiescence.ts";
export { Traffic, type TrafficKind, type TrafficLimits } from "./traffic.ts";
