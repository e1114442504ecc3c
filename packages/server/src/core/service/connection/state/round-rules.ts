import type { NodeApi } from "../../../node/index.ts";
import { coordinatorOf } from "../../../replication/cluster/index.ts";

/** Whether a transaction may be marked as one that its sender can split. During an upgrade, each group has its own level. */
export function limitsRoundReplies(node: Pick<NodeApi, "map" | "rulesOf">): boolean {
  const coordinator = coordinatorOf(node.map);
  if (coordinator === undefined || !node.rulesOf(coordinator).limitsTransactionReplies) return false;
  return node.map.shards.every(({ group }) => node.rulesOf(group).limitsTransactionReplies);
}
