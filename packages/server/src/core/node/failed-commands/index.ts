/**
 * What a node does about replicas that have stopped before a command (docs/inside/failed-commands.md). `StopReports`
 * exchanges their state between the nodes, `StoppedReplicas` resumes or rebuilds the local ones, and `SkipDecider`
 * decides an operator's request to skip the command, by the rules of `skip-plan.ts`.
 *
 * Invariants
 * - A stopped replica discards its rows only if a leader has applied the command, or if a skip has fenced the replica.
 * - A command is skipped only on an operator's request, and only once the cluster map has the decision.
 * - No replica that skips a command accepts a Raft message from one that may have applied it.
 */

export { SkipDecider } from "./skip-decider.ts";
export { planSkip, type SkipOrder } from "./skip-plan.ts";
export { skippedFileOf } from "./skipped-file.ts";
export { StopReports } from "./stop-reports.ts";
export { StoppedReplicas } from "./stopped-replicas.ts";
export { wireFailedCommands } from "./wiring.ts";
