import { OK } from "sherd/core/execution/commands";
import { DecisionFeature, RecoveryFeature } from "sherd/core/execution/state-machine";
import { MembershipDraft } from "sherd/core/replication/cluster";
import { RecoveryRepair } from "sherd/core/replication/coordinator";
import { LOST_QUORUM } from "../lost-quorum/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const recoveryBugs: readonly Bug[] = [
  {
    name: "recovery-admits-lost-nodes",
    what: "a recovery does not bar the lost nodes",
    make: () => patched(MembershipDraft, () => ({ refuse() {} })),
    profile: LOST_QUORUM,
    foundBySeed: 1n,
  },
  {
    name: "recovery-discards-batches",
    what: "a recovery discards a prepared batch although it was committed",
    make: () => patched(RecoveryRepair, () => ({ shardsThatCommit: () => [] })),
    profile: LOST_QUORUM,
    foundBySeed: 19n,
  },
  {
    name: "recovery-keeps-slots",
    what: "a recovery leaves a slot with two owners, or with none",
    make: () => patched(RecoveryFeature, () => ({ reassign: () => OK })),
    profile: LOST_QUORUM,
    foundBySeed: 5n,
  },
  {
    name: "recovery-reuses-value-ids",
    what: "after a recovery, the coordinator assigns the value ids of lost commit records again",
    make: () =>
      patched(DecisionFeature, () => ({
        endRecovery(number) {
          this.recoveries = number;
          return OK;
        },
      })),
    profile: LOST_QUORUM,
    foundBySeed: 7n,
  },
];
