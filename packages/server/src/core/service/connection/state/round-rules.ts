import type { Rule } from "../../../base/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { coordinatorOf } from "../../../replication/cluster/index.ts";

type RulesOfGroups = Pick<NodeApi, "map" | "rulesOf">;

/** Whether the rule holds wherever a transaction may run. During an upgrade, each group has its own level. */
function holdsEverywhere(node: RulesOfGroups, rule: Rule): boolean {
  const coordinator = coordinatorOf(node.map);
  if (coordinator === undefined || !node.rulesOf(coordinator)[rule]) return false;
  return node.map.shards.every(({ group }) => node.rulesOf(group)[rule]);
}

/** Whether a transaction may have bounded commands. */
export const boundsRounds = (node: RulesOfGroups): boolean => holdsEverywhere(node, "boundsRounds");

/** Whether a transaction may be marked as one that its sender can split. */
export const limitsRoundReplies = (node: RulesOfGroups): boolean => holdsEverywhere(node, "limitsTransactionReplies");
