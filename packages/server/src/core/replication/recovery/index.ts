/**
 * recovery: decides how a cluster continues after a group has permanently lost its quorum (docs/inside/recovery.md).
 *
 * - `procedure.ts` has the steps of `sherd cluster recover`. The command halts the surviving nodes, which stops all
 *   their work, and collects a survey from each: its map and the state of its replicas (`survey.ts`).
 * - `plan.ts` chooses the replicas that continue.
 * - `reconcile.ts` decides the unfinished cross-shard batches, and the owner of each slot.
 *
 * Invariants
 * - A plan is a new cluster map, computed from the surveys of halted nodes. It takes effect when the first node has
 *   saved that map, and then spreads without the operator.
 * - A group that can elect a leader among the survivors is left as it is.
 * - Only a replica that has its rows can become the only voter of its group.
 * - Afterwards every slot has exactly one owner, and no shard serves a slot of which it has only some rows.
 *
 * This folder does not send messages or change a node (`node/` and `coordinator/` do), or restore the number of
 * replicas (the membership controller does).
 */
export { type GroupPlan, isMoreAdvanced, type RecoveryPlan } from "./plan.ts";
export { type RecoveryOutcome, type RecoveryStep, recoverCluster } from "./procedure.ts";
export { batchesToCommit, type Descriptions, repairSlots, type SlotRepair } from "./reconcile.ts";
export {
  decodeHaltOrder,
  encodeSurvey,
  type HaltOrder,
  type NodeSurvey,
  QUORUM_NOT_LOST,
  type ReplicaSurvey,
  recoveriesOf,
} from "./survey.ts";
