/**
 * jobs: sends a client's commands, and repeats them until they have final replies. A *job* is the commands that are sent
 * together: a batch of reads, a round of writes, a transaction, a blocking command, or changes of the connection's state.
 *
 * `RoundPlan` decides what joins a round, and `RoundParts` divides that into parts. A part or a batch of lookups makes its
 * first attempt on lanes if it can.
 *
 * Invariants
 * - A job gives each of its commands exactly one reply, in order, unless the client is disconnected.
 * - A message is published after the earlier writes of its client, and only if its transaction has committed.
 * - Only `Attempts` decides whether a request that may write is repeated.
 * - While `Caller.mustFinish` is false, the job may be abandoned at any yield, because nothing that it has sent can have
 *   changed data.
 *
 * It does not: choose a node, or handle the client's socket.
 */

export { Attempts } from "./attempts.ts";
export type { Caller } from "./caller.ts";
export { runNextJob } from "./next-job.ts";
export { RoundParts } from "./round-parts.ts";
export { RoundPlan } from "./round-plan.ts";
