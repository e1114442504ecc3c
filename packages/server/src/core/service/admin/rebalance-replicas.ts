import { AsyncReply, array, integer, OK, type Reply, SYNTAX_ERROR, word } from "../../execution/commands/index.ts";
import type { ChangeMembers, NodeApi } from "../../node/index.ts";
import { planCopysets, stayingNodesOf } from "../../replication/cluster/index.ts";

const cancel: ChangeMembers = (draft) => {
  if (draft.membership.targets !== undefined) draft.set({ targets: undefined });
  return undefined;
};

/** CLUSTER REBALANCE REPLICAS [DRYRUN | CANCEL]. `args` are those after REPLICAS. */
export function rebalanceReplicas(node: NodeApi, args: readonly Uint8Array[]): Reply | AsyncReply {
  const mode = args[0] && word(args[0]);
  if (args.length > 1 || (args.length === 1 && mode !== "dryrun" && mode !== "cancel")) return SYNTAX_ERROR;
  let result: Reply = OK;
  const start: ChangeMembers = (draft) => {
    const { map, membership } = draft;
    if (map.reshard !== undefined) return "slots are still being moved; `sherd cluster reshard --wait` waits for that";
    const staying = stayingNodesOf(map);
    const hosts = new Set(map.shards.flatMap(({ replicas }) => replicas.map((one) => one.node)));
    for (const { id, name } of map.nodes.values()) {
      if (staying.includes(id) && id !== node.id && !node.isUp(id))
        return `${name} is unreachable; start or remove it first`;
      if (!staying.includes(id) && hosts.has(id)) return `${name} is leaving; wait until its replicas have moved`;
    }
    const sizes = map.shards.map(({ replicas }) => replicas.filter(({ leaves }) => leaves === undefined).length);
    if (membership.areCopiesChosen && sizes.some((size) => size !== membership.copies))
      return "the number of replicas is still changing; `sherd cluster replicas --wait` waits for that";
    const { targets, moves, copysetsBefore, copysetsAfter } = planCopysets(map);
    result = array([moves, copysetsBefore, copysetsAfter].map(integer));
    if (mode !== "dryrun" && moves > 0 && membership.targets === undefined) draft.set({ targets });
    return undefined;
  };
  const asyncReply = new AsyncReply();
  node.changeMembers(mode === "cancel" ? cancel : start, (reply) => asyncReply.complete(reply === OK ? result : reply));
  return asyncReply;
}
