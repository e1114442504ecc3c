import { LEADER_WAIT_MS, META_GROUP, type NodeId, utf8Bytes } from "../../base/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { NodeInfo } from "../../replication/cluster/index.ts";
import type { PubSub } from "../pubsub/index.ts";

/** The name under which clients look for the cluster. Sentinel's examples and most clients' defaults use it. */
export const PRIMARY_NAME = "mymaster";
const SWITCH_CHANNEL = utf8Bytes("+switch-master");

type Node = Pick<NodeApi, "id" | "map" | "nowMs" | "leaderOf" | "isUp" | "isCutOff" | "hasUnhealthyLinks" | "onTick">;

/** Which nodes report the role of a master on their RESP ports: all, or only the one that Sentinel names. */
export type ReportedRole = "all" | "elected";

interface Options {
  readonly closeWhenCutOff?: boolean | undefined;
  readonly reportedRole?: ReportedRole | undefined;
}

const addressOf = ({ addresses }: NodeInfo): string => `${addresses.host} ${addresses.respPort}`;

/**
 * Chooses the node that Sentinel clients are told to use as their primary, and announces changes to this node's
 * subscribers.
 *
 * Any node could serve those clients, but some clients listen to all sentinels at once, so the nodes have to agree.
 * They all name the leader of the meta group, because that node is also known to reach a quorum. That leadership
 * moves away from a node whose disk or links are unhealthy, but does not return.
 */
export class SentinelPrimary {
  readonly #node: Node;
  readonly #pubsub: Pick<PubSub, "announce">;
  readonly #options: Options;
  /** The primary that subscribers know of. */
  #announced: NodeInfo | undefined;
  /** This node has named itself during an election, so its clients must be told when there is a leader again. */
  #hasNamedItself = false;
  #leaderlessSinceMs: number | undefined;

  constructor(node: Node, pubsub: Pick<PubSub, "announce">, options: Options) {
    this.#options = options;
    this.#node = node;
    this.#pubsub = pubsub;
    node.onTick(() => void this.#followLeader());
  }

  /**
   * Returns the node to name to a client. During an election that is this node, which queues commands until the
   * election is over. If the election takes too long, this node may be cut off from the quorum. The result is then
   * undefined, so that the client asks another sentinel. A node with unhealthy links does not wait for that, because
   * it often loses sight of a leader that the others still have. Neither does a node that has known no leader since
   * its start, or one that reports itself as a replica.
   */
  choose(): NodeInfo | undefined {
    const leader = this.#followLeader();
    const { id, map, nowMs } = this.#node;
    if (leader !== undefined) return leader;
    // Without a result, SENTINEL MASTER shows this node as a primary that is down, and Lettuce connects to it anyway.
    this.#hasNamedItself = true;
    if (this.#sendsClientsAway || this.#node.hasUnhealthyLinks) return undefined;
    if (this.#announced === undefined || this.isOnlyMaster) return undefined;
    return nowMs - (this.#leaderlessSinceMs as number) > LEADER_WAIT_MS ? undefined : map.nodes.get(id);
  }

  /** Whether all nodes but the elected one report themselves as its replicas. */
  get isOnlyMaster(): boolean {
    return this.#options.reportedRole === "elected";
  }

  get elected(): NodeInfo | undefined {
    return this.#followLeader();
  }

  isReachable(id: NodeId): boolean {
    return id === this.#node.id || this.#node.isUp(id);
  }

  /** Any leader that such a node still knows is on its own side of the partition. */
  get #sendsClientsAway(): boolean {
    return this.#options.closeWhenCutOff === true && this.#node.isCutOff;
  }

  #followLeader(): NodeInfo | undefined {
    const node = this.#node;
    const id = this.#sendsClientsAway ? undefined : node.leaderOf(META_GROUP)?.node;
    const leader = id !== undefined && this.isReachable(id) ? node.map.nodes.get(id) : undefined;
    this.#leaderlessSinceMs = leader === undefined ? (this.#leaderlessSinceMs ?? node.nowMs) : undefined;
    if (leader === undefined || (leader === this.#announced && !this.#hasNamedItself)) return leader;
    const known = [this.#announced, this.#hasNamedItself ? node.map.nodes.get(node.id) : undefined];
    const former = known.find((one) => one !== undefined && addressOf(one) !== addressOf(leader));
    if (former !== undefined) {
      this.#pubsub.announce(SWITCH_CHANNEL, utf8Bytes(`${PRIMARY_NAME} ${addressOf(former)} ${addressOf(leader)}`));
    }
    this.#announced = leader;
    this.#hasNamedItself = false;
    return leader;
  }
}
