import { rulesAt } from "sherd/core/base";
import { clusterSettingsOf, placementsOf } from "sherd/core/replication/cluster";
import type { SimHost } from "../../node/index.ts";

export const MISSES_NO_EVENT = "a connected subscriber misses no keyspace notification";

/** Whether all running nodes have notifications on, and all groups have the format level that checks their events. */
export function areEventsPromised(hosts: readonly SimHost[]): boolean {
  const nodes = hosts.flatMap(({ node }) => (node?.map.nodes.has(node.id) === true ? [node] : []));
  const hasLevel = ({ group }: ReturnType<typeof placementsOf>[number]): boolean =>
    nodes.some((node) => rulesAt(node.replicaOf(group)?.stateMachine.level ?? 1).checksKeyEvents);
  return (
    nodes.length > 0 &&
    nodes.every(
      ({ map, components }) =>
        clusterSettingsOf(map).notifyKeyspaceEvents !== "" &&
        components.upgrade.clusterRules.checksKeyEvents &&
        placementsOf(map).every(hasLevel),
    )
  );
}
