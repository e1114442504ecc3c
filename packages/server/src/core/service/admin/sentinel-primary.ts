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
 *
 * A demoted cluster has no primary, so that its clients ask the sentinels of the other site.
 */
export class SentinelPrimary {
  readonly #node: Node;
  readonly #pubsub: Pick<PubSub, "announce">;
  readonly #options: Options;
  /** The primary that subscribers know of. */
  #announced: NodeInfo | undefined;
  /** This node has named itself during an election, so its clients must be told when there is a leader again. */
  #hasNamedItself = false;
  /** The cluster has been demoted or a standby, so subscribers may be using another site until they are told. */
  #wasSecondSite = false;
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
    if (leader !== undefined || this.isDemoted) return leader;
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

  get isDemoted(): boolean {
    return this.#node.map.demotedAt !== undefined;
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
    const isSecondSite = this.isDemoted || node.map.standby !== undefined;
    this.#wasSecondSite ||= isSecondSite;
    if (leader === undefined || this.isDemoted) return undefined;
    const isOpened = this.#wasSecondSite && !isSecondSite;
    if (isOpened || leader !== this.#announced || this.#hasNamedItself) this.#announce(leader, isOpened);
    this.#wasSecondSite = isSecondSite;
    return leader;
  }

  /** A cluster that has been opened does not know the other site's primary, and gives its own as the former one. */
  #announce(leader: NodeInfo, isOpened: boolean): void {
    const { id, map } = this.#node;
    const known = [this.#announced, this.#hasNamedItself ? map.nodes.get(id) : undefined];
    const former = known.find((one) => one !== undefined && addressOf(one) !== addressOf(leader));
    if (former !== undefined || isOpened) {
      const text = `${PRIMARY_NAME} ${addressOf(former ?? leader)} ${addressOf(leader)}`;
      this.#pubsub.announce(SWITCH_CHANNEL, utf8Bytes(text));
    }
    this.#announced = leader;
    this.#hasNamedItself = false;
  }
}
