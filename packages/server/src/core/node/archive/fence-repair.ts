import { type GroupId, slot } from "../../base/index.ts";
import { encodeFence, SET_FENCE } from "../../execution/commands/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import type { Replica, Request } from "../../replication/replica/index.ts";

const CHECK_INTERVAL_MS = 2_000;

interface RepairingNode {
  readonly map: ClusterMap;
  replicaOf(group: GroupId): Replica | undefined;
  coordinate(request: Request): void;
}

/** Lifts a fence that an interrupted `CONFIG SET read-only no` has left in a shard that this node leads. */
export class FenceRepair {
  readonly #node: RepairingNode;
  #nextMs = 0;

  constructor(node: RepairingNode) {
    this.#node = node;
  }

  tick(nowMs: number): void {
    const node = this.#node;
    const { settings, shards, version } = node.map;
    if (settings?.readOnly !== false || nowMs < this.#nextMs) return;
    const nextMs = nowMs + CHECK_INTERVAL_MS;
    this.#nextMs = nextMs;
    if (!shards.some(({ group }) => hasOutdatedFence(node.replicaOf(group), version))) return;
    this.#nextMs = Number.POSITIVE_INFINITY;
    // After a failure, the next check finds the fence again.
    const complete = (): void => {
      this.#nextMs = nextMs;
    };
    // A fence that is set after this map has at least the map's version, and must win.
    const args = [encodeFence({ version: version - 1, isFenced: false })];
    node.coordinate({ spec: SET_FENCE, args, slot: slot(0), redirect: false, allowStale: false, complete });
  }
}

function hasOutdatedFence(replica: Replica | undefined, mapVersion: number): boolean {
  const fence = replica?.leads === true ? replica.stateMachine.fence?.current : undefined;
  return fence !== undefined && (fence.isFenced || fence.isStandby === true) && fence.version < mapVersion;
}
