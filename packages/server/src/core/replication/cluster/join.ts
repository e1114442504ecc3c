import type { ClusterId, DirectoryId, NodeId } from "../../base/index.ts";
import type { ClusterMap, NodeInfo } from "./types.ts";

/** A join request, sent by a node whose data directory is new and not yet part of a cluster. */
export interface JoinRequest {
  /** The node's identity if it joins as a new member. Each new directory has a new node id. */
  readonly info: NodeInfo & { readonly directory: DirectoryId };
  /**
   * The ids from the cluster file that the node was started with. The node takes this node id if the cluster is
   * bootstrapping.
   */
  readonly plan?: { readonly cluster: ClusterId; readonly node: NodeId };
  readonly token?: string;
}

/**
 * The reply to a join request.
 * - `begin`: the requester may take the node id from its cluster file. The replying node has not bootstrapped either.
 * - `free`: the same, but the replying node has already bootstrapped.
 * - `in`: the requester is now a member, with the identity in the request's `info`.
 * - `later`: the request cannot be decided now.
 * - `no`: the request is rejected, and `detail` gives the reason.
 * - `other`: the replying node belongs to another cluster, which has bootstrapped.
 */
export interface JoinReply {
  readonly kind: "begin" | "free" | "in" | "later" | "no" | "other";
  readonly cluster: ClusterId;
  readonly detail?: string;
  /** The cluster's secret, with `in` and `free`, if it has one. */
  readonly secret?: string;
}

/**
 * The largest number of initial nodes whose directories can be wiped while a majority still remembers its votes and
 * entries.
 */
export const wipedNodesMax = (initialNodes: number): number => Math.floor((initialNodes - 1) / 2);

/**
 * The number of peers that must have recorded an initial node's new directory before the node may vote, if the others
 * are unreachable. A node that restarts with an empty directory must contact as many peers again. Any two such sets
 * share a peer outside any wiped minority, and that peer remembers the old directory id and refuses the node.
 */
export const handshakesNeeded = (initialNodes: number): number =>
  Math.floor((initialNodes + wipedNodesMax(initialNodes)) / 2);

/**
 * True if the requester may take the node id from its cluster file: this node's map records no other directory for that
 * id. What other nodes know is checked later, in their handshakes.
 */
export function mayTakePlannedId({ nodes, membership }: ClusterMap, { info, plan }: JoinRequest): boolean {
  if (plan === undefined) return false;
  const planned = nodes.get(plan.node);
  if (planned === undefined || membership?.leaving.some(({ node }) => node === plan.node) === true) return false;
  return planned.directory === undefined || planned.directory === info.directory;
}

/**
 * Decides from the join replies whether a node may bootstrap as its cluster file says. If the node knows that the
 * cluster already exists (`clusterExists`), replies from other new nodes do not count. Otherwise the wiped hosts of a
 * cluster that still runs on other hosts would bootstrap it a second time.
 */
export const mayBootstrap = (replies: readonly JoinReply[], clusterExists: boolean): boolean =>
  replies.every(({ kind }) => kind === "free" || kind === "begin") &&
  (!clusterExists || replies.some(({ kind }) => kind === "free"));
