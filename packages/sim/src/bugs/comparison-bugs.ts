import { ComparisonFeature } from "sherd/core/execution/state-machine";
import { PinnedRange, ReplicaComparison, Tally } from "sherd/core/replication/comparison";
import { MISMATCH } from "../mismatch/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** Bugs in the comparison of replicas. */
export const comparisonBugs: readonly Bug[] = [
  {
    name: "minority-keeps-serving",
    what: "a replica that differs from the majority keeps its rows",
    make: () =>
      patched(PinnedRange, ({ onRequest }) => ({
        onRequest(request, answer) {
          if (request.kind !== "discard") onRequest.call(this, request, answer);
        },
      })),
    profile: MISMATCH,
    situation: "a leader that has computed 26 is rebuilt",
    breaks: "the minority stops serving",
  },
  {
    name: "majority-of-answers",
    what: "a majority of the replicas that have answered decides, instead of a majority of the voters",
    make: () =>
      patched(Tally, () => ({
        majority() {
          return this.equalSets.find(({ length }) => 2 * length > this.digests.size);
        },
      })),
    profile: MISMATCH,
    situation: "two against one are no majority of five",
    breaks: "nothing changes without a majority",
  },
  {
    name: "silence-counts-as-equal",
    what: "a check counts as complete although a replica has not answered",
    make: () => patched(Tally, () => ({ missing: () => [] })),
    profile: MISMATCH,
    situation: "a replica that is down is not checked",
    breaks: "a missing answer is not taken for equal",
  },
  {
    name: "check-progress-not-saved",
    what: "a check starts again after a restart",
    make: () => patched(ComparisonFeature, () => ({ save: () => {} })),
    profile: MISMATCH,
    situation: "a check continues after all nodes have restarted",
    breaks: "a check does not start again",
  },
  {
    name: "compared-at-other-positions",
    what: "a replica goes on applying entries before its rows are pinned for a comparison",
    make: () =>
      patched(ReplicaComparison, ({ pin }) => ({
        pin(replica, range) {
          const { awaitsFlush } = replica.clusterSnapshots;
          pin.call(this, replica, range);
          replica.clusterSnapshots.awaitsFlush = awaitsFlush;
        },
      })),
    profile: "fault-free",
    startsNew: true,
    breaks: "the comparison finds equal replicas",
  },
];
