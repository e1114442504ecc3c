import type { ClusterId, ErrorCode, NodeId } from "../base/index.ts";
import { type NodeInfo, originalIdOf } from "../replication/cluster/index.ts";
import type { Hello, Refusal } from "./codec.ts";
import type { DialTarget, PeerAddress, PeerStream } from "./stream.ts";
import type { PeersMap } from "./types.ts";

type Refused = { readonly code: ErrorCode; readonly detail: string };

/**
 * Checks the cluster id that a peer presents. The first membership change gives the cluster a new id. Nodes that have
 * not yet learned of the change still present the original id, and are accepted as long as they are members. Any other
 * node with the original id was started from the cluster file after it had been removed or replaced.
 */
export class ClusterIdCheck {
  #current: ClusterId;
  #original: ClusterId;
  /** Addresses (`host:port`) of the peers that rejected the new cluster id. */
  readonly #needOriginalId: Set<string> = new Set();
  /** The nodes that were removed from the cluster. */
  #former: ReadonlySet<NodeId>;

  constructor(map: PeersMap) {
    this.#current = map.clusterId;
    this.#original = originalIdOf(map);
    this.#former = new Set(map.membership?.former);
  }

  update(map: PeersMap): void {
    this.#current = map.clusterId;
    this.#original = originalIdOf(map);
    this.#former = new Set(map.membership?.former);
  }

  /** True once a membership change has given the cluster a new id. */
  get changed(): boolean {
    return this.#current !== this.#original;
  }

  /**
   * The cluster id to present on a stream: the one that the peer knows. On an accepted stream, the dialer's hello
   * decides.
   */
  idToSend({ target, receivedClusterId }: PeerStream): ClusterId {
    if (target === undefined) return this.idToReplyWith(receivedClusterId);
    return this.#needOriginalId.has(text(target)) ? this.#original : this.#current;
  }

  /** The cluster id to reply with: the original id if the peer presented it, otherwise the current id. */
  idToReplyWith(cluster: ClusterId | undefined): ClusterId {
    return cluster === this.#original ? cluster : this.#current;
  }

  /** Returns the reason to refuse the sender, or undefined if its cluster id is acceptable. */
  validate({ cluster, sender }: Hello, isMember: boolean): Refused | undefined {
    if (cluster === this.#current || (cluster === this.#original && isMember)) return undefined;
    const who = `node ${sender.name} (${sender.id})`;
    if (cluster === this.#original) {
      return { code: "SHERD_NODE_REMOVED", detail: `The initial ${who} was removed from the cluster or replaced.` };
    }
    const detail = `${who} belongs to cluster ${cluster}, not to cluster ${this.#current}.`;
    // An unknown id may still come from a former member. After a lost quorum, the nodes that were declared lost may
    // have given the cluster an id that no survivor has learned. Such a node is told that it was removed.
    return this.checkRemoved(sender) ?? { code: "SHERD_PEER_OTHER_CLUSTER", detail };
  }

  /**
   * Returns the reason to refuse a node that was removed from the cluster. Also called for nodes that are already
   * connected.
   */
  checkRemoved({ id, name }: NodeInfo): Refused | undefined {
    if (!this.#former.has(id)) return undefined;
    return { code: "SHERD_NODE_REMOVED", detail: `Node ${name} (${id}) was removed from the cluster.` };
  }

  /**
   * Returns true for a removed node. Its refusals are ignored, because it may have formed a cluster of its own with
   * other removed nodes.
   */
  isRemoved(node: NodeId): boolean {
    return this.#former.has(node);
  }

  /**
   * Handles a refusal from a peer that knows only the original cluster id: the next hello to that address uses the
   * original id. Returns the address to dial again, or undefined if the refusal has another cause.
   */
  retryWithOriginalId({ code, cluster }: Refusal, { target, sentClusterId }: PeerStream): DialTarget | undefined {
    if (code !== "SHERD_PEER_OTHER_CLUSTER" || cluster !== this.#original || sentClusterId === this.#original)
      return undefined;
    if (target !== undefined) this.#needOriginalId.add(text(target));
    return target;
  }

  /** Call when a handshake with the address has succeeded. Later hellos to it use the current cluster id again. */
  onHandshake(address: PeerAddress): void {
    this.#needOriginalId.delete(text(address));
  }
}

const text = ({ host, port }: PeerAddress): string => `${host}:${port}`;
