import { SkipDecider, StoppedReplicas } from "sherd/core/node";
import { FailureTracker } from "sherd/core/replication/replica";
import { FAILED_COMMANDS } from "../failed-commands/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const failedCommandBugs: readonly Bug[] = withProfile(FAILED_COMMANDS, [
  {
    name: "rebuild-without-source",
    what: "a replica that has stopped at a command discards its rows although no other replica has applied the command",
    make: () => patched(StoppedReplicas, () => ({ hasLeaderApplied: () => true })),
    situation: "retry with a fixed release",
    breaks: "a failed command is contained",
  },
  {
    name: "skip-keeps-absent-replica",
    what: "a replica that was absent during a skip keeps its rows",
    make: () => patched(SkipDecider, () => ({ replicasToFence: () => [] })),
    breaks: "a skipped command has no effect",
  },
  {
    name: "fenced-replica-elected",
    what: "replicas vote for one that has applied the command that they have skipped",
    make: () => patched(StoppedReplicas, () => ({ ignores: () => false })),
    breaks: "a skipped command has no effect",
  },
  {
    name: "skip-before-committed-batch",
    what: "a command is skipped although a committed cross-shard batch has read its result",
    make: () => patched(SkipDecider, () => ({ doesBatchFollow: () => false })),
    breaks: "a cross-shard transaction is atomic",
  },
  {
    name: "stopped-replicas-block-election",
    what: "stopped replicas never pass their longer log on to a healthy one",
    make: () => patched(StoppedReplicas, () => ({ hasSuccessor: () => false })),
    breaks: "a failed command is contained",
  },
  {
    name: "deaths-not-counted",
    what: "a command that kills the process without an exception does so at every start",
    make: () => patched(FailureTracker, () => ({ beginApply: () => undefined })),
    breaks: "a failed command is contained",
  },
  {
    name: "two-phase-step-skipped",
    what: "an operator can skip a step of two-phase commit",
    make: () => patched(StoppedReplicas, () => ({ obstacleToSkip: () => undefined })),
    situation: "a step of two-phase commit fails",
    breaks: "only commands of clients are skipped",
  },
]);
