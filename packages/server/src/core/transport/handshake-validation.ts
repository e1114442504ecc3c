import type { ErrorCode, NodeId } from "../base/index.ts";
import { type DirectoryLevels, type NodeInfo, wipedNodesMax } from "../replication/cluster/index.ts";
import type { ClusterIdCheck } from "./cluster-id-check.ts";
import type { Hello } from "./codec.ts";
import { advertisedLevels, negotiateLevels, tooOld } from "./levels.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import type { PeerStream } from "./stream.ts";

interface Rejection {
  readonly code: ErrorCode;
  readonly detail: string;
}

/**
 * The result of validating a hello. `hear`: the sender may receive this node's hello, but nothing else is exchanged.
 * `end`: this node no longer belongs to the cluster and must shut down.
 */
export type HandshakeResult =
  | { readonly kind: "let in" }
  | { readonly kind: "hear"; readonly why: string }
  | (Rejection & { readonly kind: "refuse" | "end" });

const OTHER_INCARNATION = "the cluster was bootstrapped again, and either that node or this one has data from before";
const TOO_NEW = "it requires a newer version of sherd on this node";

/**
 * Validates a hello by its cluster id and by the data directory ids that each side knows.
 *
 * Bootstrapping again from the same cluster file creates a cluster with the same cluster id and node ids, but new
 * directory ids. A host that was left out returns with its old directory, and its directory ids conflict with those of
 * all other nodes. If one side has not passed the bootstrap barrier, that side yields, because it has neither voted nor
 * acknowledged anything. If both sides have passed it, more than a minority of directories was wiped, and the cluster
 * has two incarnations. Two nodes cannot tell which incarnation is current, so a node shuts down once it has seen a
 * majority of the nodes in the other incarnation.
 */
export class HandshakeValidator {
  readonly #clusterIds: ClusterIdCheck;
  readonly #registry: PeerRegistry;
  readonly #levels: DirectoryLevels;
  readonly #isBootstrapped: () => boolean;
  /** Names of the nodes that were seen in the other incarnation. */
  readonly #otherIncarnation: Map<NodeId, string> = new Map();

  /**
   * `isBootstrapped` returns true once this node has passed the bootstrap barrier: enough peers know its directory id
   * for its replicas to vote.
   */
  constructor(
    clusterIds: ClusterIdCheck,
    registry: PeerRegistry,
    levels: DirectoryLevels,
    isBootstrapped: () => boolean,
  ) {
    this.#clusterIds = clusterIds;
    this.#registry = registry;
    this.#levels = levels;
    this.#isBootstrapped = isBootstrapped;
  }

  get advertisedLevels(): Hello["levels"] {
    return advertisedLevels(this.#levels, this.#isBootstrapped());
  }

  /** `members` is the number of nodes in the cluster. */
  validate(stream: PeerStream, hello: Hello, isMember: boolean, members: number): HandshakeResult {
    const { sender, gossip } = hello;
    const wrongCluster = this.#clusterIds.validate(hello, isMember);
    if (wrongCluster !== undefined) return { kind: "refuse", ...wrongCluster };
    const { changed } = this.#clusterIds;
    const incarnation = this.#incarnationOf(hello, isMember, members);
    if (incarnation === "later" && !changed) return { kind: "end", ...this.#outlived() };
    const conflict = incarnation === "same" || changed ? this.#registry.validate(hello) : undefined;
    if (conflict !== undefined) return { kind: "refuse", ...conflict };
    if (incarnation !== "same")
      return changed ? { kind: "refuse", ...staleIncarnation(sender) } : { kind: "hear", why: OTHER_INCARNATION };
    // Check before recording the sender: this directory may be used again later, and the sender's may have been wiped
    // by then.
    const emptied = this.#registry.checkSelf(gossip);
    if (emptied !== undefined) return { kind: "end", ...emptied };
    if (negotiateLevels(this.#levels, hello) === "refuses us" && stream.target === undefined) {
      return { kind: "hear", why: TOO_NEW };
    }
    const reasonToExclude = this.reasonToExclude(stream, sender);
    return reasonToExclude === undefined ? { kind: "let in" } : { kind: "refuse", ...reasonToExclude };
  }

  /**
   * Returns the reason to refuse the peer because it was removed or is too old, if any. Also called for connected
   * peers.
   */
  reasonToExclude(stream: PeerStream, node: NodeInfo): Rejection | undefined {
    return this.#clusterIds.checkRemoved(node) ?? tooOld(this.#levels, stream, node.name);
  }

  #incarnationOf(hello: Hello, isMember: boolean, members: number): "same" | "other" | "later" {
    const { sender } = hello;
    const { ofSender, ofSelf, count } = this.#registry.directoryConflicts(hello);
    this.#otherIncarnation.delete(sender.id);
    if (count === 0) return "same";
    const many = count > wipedNodesMax(members);
    const begun = this.#isBootstrapped();
    if (begun && hello.levels?.begun === true) {
      if (!many) return "same";
      // Only members count. Any other sender belongs to a cluster whose membership has changed, and refuses this node
      // itself.
      if (isMember) this.#otherIncarnation.set(sender.id, sender.name);
      return this.#otherIncarnation.size > members / 2 ? "later" : "other";
    }
    if (begun) return !ofSender && (ofSelf || many) ? "other" : "same";
    if (hello.levels?.begun !== true) return "same";
    if (ofSender) {
      this.#otherIncarnation.set(sender.id, sender.name);
      return "later";
    }
    return !ofSelf && many ? "other" : "same";
  }

  #outlived(): Rejection {
    const names = [...this.#otherIncarnation.values()].join(", ");
    const detail = `These nodes were bootstrapped with other data directories than this node knows: ${names}.`;
    return { code: "SHERD_DATA_OUTLIVED", detail };
  }
}

/** The incarnation whose membership has changed is the current one, and the sender does not know of that change. */
const staleIncarnation = ({ name }: NodeInfo): Rejection => ({
  code: "SHERD_DATA_OUTLIVED",
  detail: `Node ${name} knows the other nodes by data directories that they no longer use.`,
});
