import { OK } from "sherd/core/execution/commands";
import {
  DecisionFeature,
  type OwnedRange,
  ParticipantFeature,
  RecoveryFeature,
} from "sherd/core/execution/state-machine";
import { MembershipDraft } from "sherd/core/replication/cluster";
import { RecoveryRepair } from "sherd/core/replication/coordinator";
import type { Descriptions } from "sherd/core/replication/recovery";
import { LOST_QUORUM } from "../lost-quorum/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** Hides the ranges that a shard owns at the epoch at which a prepared handover would give them to another shard. */
function withoutLaterOwners(shards: Descriptions): Descriptions {
  const prepared = [...shards.values()].flatMap((shard) => shard.prepared?.acquires ?? []);
  const isVisible = (owned: OwnedRange): boolean =>
    !prepared.some(({ from, to, epoch }) => epoch === owned.epoch && from <= owned.to && owned.from <= to);
  return new Map(
    [...shards].map(([group, shard]) => [
      group,
      { ...shard, slots: { ...shard.slots, owned: shard.slots.owned.filter(isVisible) } },
    ]),
  );
}

export const recoveryBugs: readonly Bug[] = [
  {
    name: "recovery-admits-lost-nodes",
    what: "a recovery does not bar the lost nodes",
    make: () => patched(MembershipDraft, () => ({ refuse() {} })),
    profile: LOST_QUORUM,
    breaks: "lost nodes are refused",
  },
  {
    name: "recovery-discards-batches",
    what: "a recovery discards a prepared cross-shard batch although it was committed",
    make: () => patched(RecoveryRepair, () => ({ shardsThatCommit: () => [] })),
    profile: LOST_QUORUM,
    scenario: "missed finish",
    breaks: "transactions are atomic unless a shard has lost entries",
  },
  {
    name: "recovery-forgets-earlier-commits",
    what: "a shard remembers only its last cross-shard batch, so a recovery applies an earlier one in part",
    make: () =>
      patched(ParticipantFeature, (original) => ({
        finish(message, version) {
          return original.finish.call(this, { ...message, otherCommits: [] }, version);
        },
      })),
    profile: LOST_QUORUM,
    scenario: "missed finish",
    breaks: "transactions are atomic unless a shard has lost entries",
  },
  {
    name: "recovery-trusts-stale-destination",
    what: "a recovery completes an aborted handover although its slots have since moved to another shard",
    make: () =>
      patched(RecoveryRepair, (original) => ({
        shardsThatCommit(shards) {
          return original.shardsThatCommit.call(this, withoutLaterOwners(shards));
        },
      })),
    profile: LOST_QUORUM,
    scenario: "stale destination",
    breaks: "a recovery loses only what no survivor has",
  },
  {
    name: "recovery-keeps-slots",
    what: "a recovery leaves a slot with two owners, or with none",
    make: () => patched(RecoveryFeature, () => ({ reassign: () => OK })),
    profile: LOST_QUORUM,
    breaks: "the cluster works after a recovery",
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
    breaks: [
      "a recovery reuses no value id",
      "the cluster works after a recovery",
      "every value that survives is complete",
    ],
  },
];
