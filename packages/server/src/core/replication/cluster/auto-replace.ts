import type { NodeId, ReplicaId } from "../../base/index.ts";
import { countFailureDomains } from "./machines.ts";
import { placementsOf } from "./membership.ts";
import type { MembershipDraft } from "./membership-draft.ts";
import { Spread } from "./spread.ts";
import type { ClusterMap, LeavingNode } from "./types.ts";

/** The observations used to decide whether a node is dead. */
export interface Liveness {
  /** Replicas that a leader has heard from recently. */
  readonly active: ReadonlySet<ReplicaId>;
  isUp(node: NodeId): boolean;
  /** How long the node is known to have been unreachable, or 0 if it is reachable. */
  unreachableMs(node: NodeId): number;
}

const wasAutoReplaced = ({ why, elsewhere, successor }: LeavingNode): boolean =>
  why === "replaced" && elsewhere === true && successor === undefined;

/**
 * Reinstates a node that was replaced automatically and is reachable again, so that it receives replicas like any other
 * node. Returns true if there was such a node.
 */
export function reinstateReturnedNode(draft: MembershipDraft, { isUp }: Liveness): boolean {
  const returned = draft.membership.leaving.find((one) => wasAutoReplaced(one) && isUp(one.node));
  if (returned !== undefined) draft.setLeaving(returned.node, undefined);
  return returned !== undefined;
}

/**
 * Automatic replacement: moves the replicas of a node that has been unreachable for `Membership.replaceAfterMs` to
 * other nodes, provided that enough nodes and machines remain for all replicas of a shard. Call only when no replica is
 * moving or able to move, so that one node is replaced at a time.
 */
export function replaceDeadNode(draft: MembershipDraft, { active, isUp, unreachableMs }: Liveness): void {
  const { replaceAfterMs, leaving, copies } = draft.membership;
  if (replaceAfterMs === undefined) return;
  const reasons = new Map(leaving.map((one) => [one.node, one]));
  const nodes = [...draft.map.nodes.keys()];
  const usable = nodes.filter((node) => isUp(node) && !reasons.has(node));
  if ((new Spread(draft.map, copies).isStrict ? countFailureDomains(draft.map, usable) : usable.length) < copies)
    return;
  const dead = nodes.find((node) => {
    const reason = reasons.get(node);
    // A node that the operator declared lost is eligible too, as long as it has no successor.
    if (
      reason !== undefined &&
      (reason.why !== "replaced" || reason.successor !== undefined || wasAutoReplaced(reason))
    )
      return false;
    const hosted = replicasOn(draft.map, node);
    return (
      hosted.length > 0 &&
      !isUp(node) &&
      unreachableMs(node) >= replaceAfterMs &&
      !hosted.some((one) => active.has(one))
    );
  });
  if (dead !== undefined) draft.setLeaving(dead, { why: "replaced", elsewhere: true });
}

function replicasOn(map: ClusterMap, node: NodeId): ReplicaId[] {
  return placementsOf(map).flatMap(({ replicas }) =>
    replicas.filter((replica) => replica.node === node).map(({ replica }) => replica),
  );
}
