/**
 * comparison: compares the rows of each shard's replicas, and has a minority that differs rebuilt
 * (docs/inside/comparison.md).
 *
 * A *check* covers all rows of a shard, one range after the other. `check-schedule.ts` and `range-check.ts` are the
 * leader's side, and `pinned-range.ts` is each replica's. Both sides are generators, which yield while they wait and
 * which `replica-comparison.ts` resumes.
 *
 * Invariants
 * - Only rows that were pinned at the same log position are compared.
 * - A replica whose history contradicts the leader's stops instead of answering, so it is never rebuilt.
 * - A replica that does not answer is not checked. It never counts as equal.
 * - A replica discards its rows only if a majority of all voters agrees against it in a recheck, it has saved the rows
 *   that differ, and the cluster map lists the mismatch.
 * - An intact replica discards its rows only if the histories prove that all have applied the same log since they were
 *   last equal. Otherwise the operator decides.
 *
 * It does not rebuild replicas: the membership controller replaces any replica that has discarded its rows. It cannot
 * see a mistake that all replicas make, and does not cover the meta group.
 */
export { COMPARISON_LIMITS, type ComparisonLimits } from "./limits.ts";
export { PinnedRange } from "./pinned-range.ts";
export { nodeNamesOf } from "./range-check.ts";
export { ReplicaComparison } from "./replica-comparison.ts";
export { comparedHashOf } from "./row-scan.ts";
export { describeRawRow } from "./saved-rows.ts";
export { Tally } from "./tally.ts";
export type { ComparisonCounts } from "./types.ts";
