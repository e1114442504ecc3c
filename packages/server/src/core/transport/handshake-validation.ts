import type { ErrorCode, NodeId } from "../base/index.ts";
import { type DirectoryLevels, type NodeInfo, wipedNodesMax } from "../replication/cluster/index.ts";
import type { ClusterIdCheck } from "./cluster-id-check.ts";
import type { Hello } from "./codec.ts";
import type { CopyGuard, Suspicion } from "./copy-guard.ts";
import { adoptRequiredLevel, advertisedLevels, tooOld } from "./levels.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import type { Starts } from "./starts.ts";
import type { PeerStream } from "./stream.ts";
import type { PeersOptions } from "./types.ts";

interface Rejection {
  readonly code: ErrorCode;
  readonly detail: string;
}

/**
 * The result of validating a hello.
 * - `accept`: the sender is a peer.
 * - `reply only`: the sender may receive this node's hello, but nothing else is exchanged.
 * - `refuse`: the sender is sent a refusal.
 * - `shut down`: this node no longer belongs to the cluster.
 */
export type HandshakeResult =
  | { readonly kind: "accept" }
  | Suspicion
  | { readonly kind: "reply only"; readonly why: string }
  | (Rejection & { readonly kind: "refuse" | "shut down" });

const OTHER_INCARNATION = "the cluster was bootstrapped again, and either that node or this one has data from before";
const TOO_NEW = "it requires a newer version of sherd on this node";

/**
 * Decides whether to accept a peer, from the cluster id, the directory ids and the format levels in its hello.
 *
 * The difficult case is a cluster that was wiped and bootstrapped again from the same cluster file. This new
 * incarnation has the same cluster id and node ids as the old one, but new directory ids. If the operator forgot to
 * wipe a host, that host returns with its old directory, and each side knows other directory ids for the same nodes.
 *
 * - If only one of the two nodes has passed the bootstrap barrier, the other one gives way, because it has neither
 *   voted nor acknowledged anything.
 * - If both have passed it, they cannot tell which incarnation is current. A node shuts down once it has seen a
 *   majority of the nodes in the other incarnation.
 */
export class HandshakeValidator {
  readonly #clusterIds: ClusterIdCheck;
  readonly #registry: PeerRegistry;
  readonly #copies: CopyGuard;
  readonly #levels: DirectoryLevels;
  readonly #starts: Starts;
  readonly #isBootstrapped: () => boolean;
  /** Names of the nodes that were seen in the other incarnation. */
  readonly #otherIncarnation: Map<NodeId, string> = new Map();

  /** `isBootstrapped` returns true once enough peers know this node's directory id for its replicas to vote. */
  constructor(
    clusterIds: ClusterIdCheck,
    registry: PeerRegistry,
    copies: CopyGuard,
    { levels, self }: PeersOptions,
    isBootstrapped: () => boolean,
  ) {
    this.#clusterIds = clusterIds;
    this.#registry = registry;
    this.#copies = copies;
    this.#levels = levels;
    this.#starts = self.starts ?? [];
    this.#isBootstrapped = isBootstrapped;
  }

  get advertisedLevels(): Hello["levels"] {
    return advertisedLevels(this.#levels, this.#isBootstrapped(), this.#starts);
  }

  /** `members` is the number of nodes in the cluster. */
  validate(stream: PeerStream, hello: Hello, isMember: boolean, members: number): HandshakeResult {
    const { sender, gossip } = hello;
    const wrongCluster = this.#clusterIds.validate(hello, isMember);
    if (wrongCluster !== undefined) return { kind: "refuse", ...wrongCluster };
    // Once the membership has changed, this node is known to be in the current incarnation.
    const isCurrent = this.#clusterIds.changed;
    const incarnation = this.#incarnationOf(hello, isMember, members);
    if (incarnation === "newer" && !isCurrent) return { kind: "shut down", ...this.#outdatedSelf() };
    const conflict = incarnation === "same" || isCurrent ? this.#registry.validate(hello) : undefined;
    if (conflict !== undefined) return { kind: "refuse", ...conflict };
    if (incarnation !== "same")
      return isCurrent
        ? { kind: "refuse", ...staleIncarnation(sender) }
        : { kind: "reply only", why: OTHER_INCARNATION };
    // A copy must neither stop this node nor raise its level.
    const suspicion = this.#copies.screen(stream, hello);
    if (suspicion !== undefined) return suspicion;
    // This check comes before the sender is recorded. A node that must shut down should not store the sender's
    // directory id, which may be outdated when this node next starts.
    const ownConflict = this.#registry.checkSelf(gossip);
    if (ownConflict !== undefined) return { kind: "shut down", ...ownConflict };
    if (!adoptRequiredLevel(this.#levels, hello) && stream.target === undefined) {
      return { kind: "reply only", why: TOO_NEW };
    }
    const exclusion = this.reasonToExclude(stream, sender);
    return exclusion === undefined ? { kind: "accept" } : { kind: "refuse", ...exclusion };
  }

  /**
   * Returns the reason to refuse the peer because it was removed or is too old, if any. Also called for connected
   * peers.
   */
  reasonToExclude(stream: PeerStream, node: NodeInfo): Rejection | undefined {
    return this.#clusterIds.checkRemoved(node) ?? tooOld(this.#levels, stream, node.name);
  }

  /**
   * Compares the sender's incarnation with this node's. `newer` means that this node's is outdated. `same` includes the
   * case that one of the two nodes has merely lost its directory, which the registry's checks then detect.
   */
  #incarnationOf(hello: Hello, isMember: boolean, members: number): "same" | "other" | "newer" {
    const { sender } = hello;
    const conflicts = this.#registry.directoryConflicts(hello);
    this.#otherIncarnation.delete(sender.id);
    if (conflicts.count === 0) return "same";
    // A cluster cannot survive the loss of this many directories, so they suggest another incarnation.
    const hasTooManyConflicts = conflicts.count > wipedNodesMax(members);
    const isSelfBootstrapped = this.#isBootstrapped();
    const isSenderBootstrapped = hello.levels?.isBootstrapped === true;
    if (isSelfBootstrapped && isSenderBootstrapped) {
      if (!hasTooManyConflicts) return "same";
      // Only members count. Any other sender belongs to a cluster whose membership has changed, and refuses this node
      // itself.
      if (isMember) this.#otherIncarnation.set(sender.id, sender.name);
      return this.#otherIncarnation.size > members / 2 ? "newer" : "other";
    }
    if (isSelfBootstrapped) return !conflicts.ofSender && (conflicts.ofSelf || hasTooManyConflicts) ? "other" : "same";
    if (!isSenderBootstrapped) return "same";
    if (conflicts.ofSender) {
      // The sender has bootstrapped with another directory than the one that this node knows.
      this.#otherIncarnation.set(sender.id, sender.name);
      return "newer";
    }
    return !conflicts.ofSelf && hasTooManyConflicts ? "other" : "same";
  }

  #outdatedSelf(): Rejection {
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
