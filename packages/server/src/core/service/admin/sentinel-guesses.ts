import type { NodeId } from "../../base/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { RespEndpoint } from "../../replication/cluster/index.ts";

type Node = Pick<NodeApi, "id" | "map" | "isUp">;

/** The node of another site has no id. */
export interface NamedNode {
  readonly id?: NodeId;
  readonly addresses: RespEndpoint;
}

/**
 * Chooses the nodes that a sentinel names while it knows no master. Some clients never ask a second sentinel, and any
 * node accepts their writes. Each call yields the next node, because the previous one may be gone or cut off too.
 */
export class MasterGuesses {
  readonly #node: Node;
  #lastMaster: NodeId | undefined;
  #turn = 0;

  constructor(node: Node) {
    this.#node = node;
  }

  /** The next rotation begins with this node. */
  onMaster(id: NodeId): void {
    this.#lastMaster = id;
    this.#turn = 0;
  }

  /** Returns undefined if this node knows no other, or if it is demoted and knows no node of the other site. */
  next(): NamedNode | undefined {
    const { demotedAt, otherSite = [] } = this.#node.map;
    const candidates = demotedAt === undefined ? this.#peers() : otherSite.map((addresses) => ({ addresses }));
    if (candidates.length === 0) return undefined;
    const at = this.#turn % candidates.length;
    this.#turn = at + 1;
    return candidates[at];
  }

  /**
   * A quorum is more likely among the nodes that this one reaches, if they are a majority. Otherwise those nodes are
   * cut off together with this one, and are left out.
   */
  #peers(): NamedNode[] {
    const { id: self, map } = this.#node;
    const isReachable = (id: NodeId): boolean => id === self || this.#node.isUp(id);
    const peers = [...map.nodes.values()]
      .filter(({ id }) => id !== self)
      .sort((a, b) => Number(b.id === this.#lastMaster) - Number(a.id === this.#lastMaster));
    const unreachable = peers.filter(({ id }) => !isReachable(id));
    const voters = map.metaReplicas.filter(({ node }) => isReachable(node)).length;
    if (voters <= map.metaReplicas.length / 2 && unreachable.length > 0) return unreachable;
    return [...peers.filter(({ id }) => isReachable(id)), ...unreachable];
  }
}
