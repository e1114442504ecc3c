import type { NodeId } from "../../base/index.ts";
import type { LinkHealth } from "../../env/index.ts";

/** The names of these fields, and of those of `LinkHealth`, are public. */
export interface PeerStatus {
  readonly node: NodeId;
  /** True if the link is established in both directions. */
  readonly up: boolean;
  readonly link?: LinkHealth | undefined;
}

/** Tells which nodes would stay connected after the loss of others. A link is direct unless one of its ends says otherwise. */
export class LinkGraph {
  /** For each node, what it reports about its links that are down or relayed. */
  readonly #faults = new Map<NodeId, ReadonlyMap<NodeId, PeerStatus>>();
  readonly #possibleRelays: readonly NodeId[];

  constructor(reports: Iterable<readonly [NodeId, readonly PeerStatus[]]>, possibleRelays: readonly NodeId[]) {
    for (const [node, peers] of reports) {
      const faults = peers.filter(({ up, link }) => !up || link?.state === "relayed");
      if (faults.length > 0) this.#faults.set(node, new Map(faults.map((peer) => [peer.node, peer])));
    }
    this.#possibleRelays = possibleRelays;
  }

  isDirect(one: NodeId, other: NodeId): boolean {
    return this.#faults.get(one)?.has(other) !== true && this.#faults.get(other)?.has(one) !== true;
  }

  /** Each direction of a link can have its own relay. */
  relaysOf(one: NodeId, other: NodeId): NodeId[] {
    return this.#faultsOf(one, other).flatMap(({ link }) => link?.relay ?? []);
  }

  /** A link that is down has found no relay so far, so none is expected for it. */
  connects(one: NodeId, other: NodeId, isLost: (node: NodeId) => boolean): boolean {
    if (this.isDirect(one, other)) return true;
    if (this.#faultsOf(one, other).some(({ up }) => !up)) return false;
    return (
      !this.relaysOf(one, other).some(isLost) ||
      this.#possibleRelays.some((relay) => !isLost(relay) && this.isDirect(one, relay) && this.isDirect(relay, other))
    );
  }

  #faultsOf(one: NodeId, other: NodeId): PeerStatus[] {
    return [this.#faults.get(one)?.get(other), this.#faults.get(other)?.get(one)].filter((end) => end !== undefined);
  }
}
