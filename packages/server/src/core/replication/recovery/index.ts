/**
 * recovery: the decisions by which a cluster continues after a group has lost its quorum for good
 * (docs/inside/recovery.md). `procedure.ts` is what the operator's command does, `plan.ts` chooses the replicas that go on,
 * and `reconcile.ts` makes the shards agree on batches and slots.
 *
 * Invariants
 * - A plan is computed from surveys of frozen nodes, and it is a cluster map. It takes effect when the first node has saved
 *   that map, and then spreads without the operator.
 * - A group that can elect a leader among the survivors is left as it is.
 * - Only a replica that has its rows can become the only voter of its group.
 * - Afterwards every slot has exactly one owner, and no shard serves rows that it has only a part of.
 *
 * It does not: send messages or change a node (`node/` and `coordinator/` do), or restore the number of replicas (the
 * membership controller does).
 */
export { type GroupFate, isMoreAdvanced, planRecovery, type RecoveryPlan } from "./plan.ts";
export { type RecoveryOutcome, type RecoveryStep, recoverCluster } from "./procedure.ts";
export { batchesToCommit, type Descriptions, repairSlots, type SlotRepair } from "./reconcile.ts";
export {
  decodeFreezeOrder,
  encodeSurvey,
  type FreezeOrder,
  type NodeSurvey,
  QUORUM_NOT_LOST,
  type ReplicaSurvey,
  recoveriesOf,
} from "./survey.ts";
