import type { NodeApi } from "../../../node/index.ts";
import { coordinatorOf } from "../../../replication/cluster/index.ts";

/** Whether a transaction may have bounded commands wherever it runs. During an upgrade, each group has its own level. */
export function boundsRounds(node: Pick<NodeApi, "map" | "rulesOf">): boolean {
  const coordinator = coordinatorOf(node.map);
  if (coordinator === undefined || !node.rulesOf(coordinator).boundsRounds) return false;
  return node.map.shards.every(({ group }) => node.rulesOf(group).boundsRounds);
}
