/**
 * Runs in which a majority of the nodes is lost for good, and the operator recovers the cluster. The usual checkers know one
 * history for each group, but a recovery cuts histories short. These runs therefore have their own clients and checks.
 *
 * Invariants that a run checks
 * - An acknowledged write survives unless its shard has lost committed entries from before the acknowledgement.
 * - If no shard has lost a committed entry, every transaction survives whole or not at all, and no slot is emptied.
 * - Every value that survives is complete, and nothing that is acknowledged after the loss is lost.
 * - The recovery ends although the command is interrupted and survivors crash. Afterwards the lost nodes are refused, every
 *   slot has one owner, and the replicas are restored.
 */

export { Appenders, slotOfTag } from "./appenders.ts";
export { Commits } from "./commits.ts";
export { LOST_QUORUM, playLostQuorum } from "./run.ts";
export type { ScenarioName } from "./scenarios.ts";
