import type { GroupId, Slot } from "../base/index.ts";
import { type ErrorReply, movedReply } from "../execution/commands/index.ts";
import type { NodeApi } from "./api.ts";

/**
 * Returns the MOVED reply for a client of the cluster port if another reachable node leads the slot's shard. Returns
 * undefined if this node should handle the request.
 */
export function movedTo(node: NodeApi, slot: Slot, group: GroupId | undefined): ErrorReply | undefined {
  const leader = group === undefined ? undefined : node.leaderOf(group)?.node;
  if (leader === undefined || leader === node.id || !node.isUp(leader)) return undefined;
  const addresses = node.map.nodes.get(leader)?.addresses;
  return addresses && movedReply(slot, addresses);
}
