import { type NodeId } from "../../base/index.ts";
import { type ClusterMap, machineOf } from "../../replication/cluster/index.ts";

/**
 * Replicas move apart only when no node has changed its machine for this long. Pods change machines one after another
 * and keep their volumes, so a repair after each change would copy data in vain.
 */
export const MACHINES_STABLE_MS = 30_000;

/** Tracks when nodes join or change their machines. Every node does, so that a new leader of the meta group knows. */
export class MachineStability {
  isStable = false;
  /** When each node that has joined in the last MACHINES_STABLE_MS did so. */
  readonly newNodes: Map<NodeId, number> = new Map();
  #map: ClusterMap;
  #changedAtMs = Number.NEGATIVE_INFINITY;

  constructor(map: ClusterMap) {
    this.#map = map;
  }

  update(map: ClusterMap, nowMs: number): void {
    if (map.nodes !== this.#map.nodes && hasChangedMachine(this.#map, map)) this.#changedAtMs = nowMs;
    for (const [node, atMs] of this.newNodes) if (nowMs - atMs >= MACHINES_STABLE_MS) this.newNodes.delete(node);
    for (const node of map.nodes.keys()) if (!this.#map.nodes.has(node)) this.newNodes.set(node, nowMs);
    this.#map = map;
    this.isStable = nowMs - this.#changedAtMs >= MACHINES_STABLE_MS;
  }
}

function hasChangedMachine(before: ClusterMap, after: ClusterMap): boolean {
  const differs = (node: NodeId): boolean => {
    const [old, current] = [machineOf(before, node), machineOf(after, node)];
    return old.name !== current.name || old.isAssumed !== current.isAssumed;
  };
  return [...after.nodes.keys()].some((node) => before.nodes.has(node) && differs(node));
}
