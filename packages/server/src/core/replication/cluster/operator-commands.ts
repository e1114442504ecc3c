import { GROUPS_PER_NODE_MAX, NODES_MAX, type NodeId, REPLICAS_PER_GROUP_MAX } from "../../base/index.ts";
import {
  countDeclaredMachines,
  countedNodesOf,
  countFailureDomains,
  countsMachines,
  stayingNodesOf,
} from "./machines.ts";
import { allShardsOf } from "./membership.ts";
import type { MembershipDraft } from "./membership-draft.ts";
import { Spread } from "./spread.ts";
import type { ClusterMap, JoinToken, NodeInfo } from "./types.ts";

/**
 * While shards have a replica on every node, each joining node raises the replication factor, up to this limit. More
 * replicas would slow writes down.
 */
const COPIES_GROWN_MAX = 3;
const DAY_MS = 24 * 60 * 60 * 1_000;
/** The minimum is long enough that a node is not replaced merely because it restarts. */
const REPLACE_AFTER_MS_MIN = 10_000;
const REPLACE_AFTER_MS_MAX = 365 * DAY_MS;
/** Maximum number of join tokens that are valid at the same time. */
const JOIN_TOKENS_MAX = 16;

/** The credentials with which a node asks to join. */
export interface JoinCredentials {
  /** True if the node's cluster file lists it as an initial node. Such a node can only join to replace a lost node. */
  readonly founder?: boolean;
  /** True if the node has a certificate from the cluster's certificate authority, or has proved a key. */
  readonly certified: boolean;
  /** The hash of the join token that the node presented. */
  readonly tokenHash: string | undefined;
  readonly nowMs: number;
}

/** Finds the member with this name. Once a replaced node has a successor, the name refers to the successor. */
function findNodeByName({ map, membership }: MembershipDraft, name: string): NodeInfo | undefined {
  const succeeded = new Set(
    membership.leaving.filter(({ successor }) => successor !== undefined).map(({ node }) => node),
  );
  return [...map.nodes.values()].find((node) => node.name === name && !succeeded.has(node.id));
}

const unknown = (name: string): string => `no node of the cluster is called ${name}`;

/**
 * Declares the node's data directory permanently lost, so that a node with a new directory may take its name.
 *
 * Like the other operations in this file, it is idempotent, and returns the reason if it is rejected.
 */
export function replaceNode(draft: MembershipDraft, name: string, isUp: (node: NodeId) => boolean): string | undefined {
  const node = findNodeByName(draft, name);
  if (node === undefined) return unknown(name);
  if (isUp(node.id)) {
    return `${name} is running with its data, and replace is only for a node whose data directory is lost. \`sherd cluster remove ${name}\` removes a running node`;
  }
  const { leaving } = draft.membership;
  if (leaving.find((one) => one.node === node.id)?.why !== "replaced") draft.setLeaving(node.id, { why: "replaced" });
  return undefined;
}

/** Moves all replicas off the node. With `removed`, the node also leaves the cluster once its replicas have moved. */
export function drainNode(draft: MembershipDraft, name: string, why: "removed" | "drained"): string | undefined {
  const node = findNodeByName(draft, name);
  if (node === undefined) return unknown(name);
  const { leaving, copies } = draft.membership;
  const already = leaving.find((one) => one.node === node.id)?.why;
  if (already === why) return undefined;
  const others = stayingNodesOf({ nodes: draft.map.nodes, membership: draft.membership }).filter(
    (id) => id !== node.id,
  );
  const left = others.length;
  if (left < copies) {
    return `without ${name}, only ${left} nodes would remain for ${copies} replicas of each shard: add another node first (\`sherd node --join\`)`;
  }
  const spread = new Spread(draft.map, copies);
  const machines = countFailureDomains(draft.map, others);
  if (spread.isStrict && machines < copies && !others.some((other) => spread.conflicts(node.id, other))) {
    return `without ${name}, only ${machines} machines would remain for ${copies} replicas of each shard: add a node on another machine first (\`sherd node --join\`)`;
  }
  draft.setLeaving(node.id, { why });
  return undefined;
}

/** Lets a node host replicas again after it was drained, or after it was wrongly declared lost. */
export function undrainNode(draft: MembershipDraft, name: string): string | undefined {
  const node = findNodeByName(draft, name);
  if (node === undefined) return unknown(name);
  const leaving = draft.membership.leaving.find((one) => one.node === node.id);
  if (leaving?.why === "removed")
    return `${name} is being removed: wait until the removal is complete, then let it join again`;
  if (draft.membership.former.includes(node.id))
    return `the cluster was recovered without ${name}: start it with an empty directory`;
  if (leaving !== undefined) draft.setLeaving(node.id, undefined);
  return undefined;
}

/**
 * Sets how long a node may be unreachable before it is replaced automatically. Undefined disables automatic
 * replacement.
 */
export function replaceAfter(draft: MembershipDraft, ms: number | undefined): string | undefined {
  if (ms !== undefined && !(ms >= REPLACE_AFTER_MS_MIN && ms <= REPLACE_AFTER_MS_MAX)) {
    return `the time must be between ${REPLACE_AFTER_MS_MIN / 1_000} seconds and ${REPLACE_AFTER_MS_MAX / DAY_MS} days`;
  }
  if (draft.membership.replaceAfterMs !== ms) draft.set({ replaceAfterMs: ms });
  return undefined;
}

/** Sets the number of replicas per shard. It replaces a change that is still in progress. */
export function setReplicaCount(draft: MembershipDraft, count: number): string | undefined {
  if (!(Number.isInteger(count) && count >= 1 && count <= REPLICAS_PER_GROUP_MAX))
    return `the number of replicas must be between 1 and ${REPLICAS_PER_GROUP_MAX}`;
  const { copies, areCopiesChosen } = draft.membership;
  const refusal = count > copies ? lackOfRoomFor(draft.map, count) : undefined;
  if (refusal !== undefined) return refusal;
  // The targets of a rebalance were planned for the old number.
  if (count !== copies) draft.set({ copies: count, targets: undefined });
  if (areCopiesChosen === undefined) draft.set({ areCopiesChosen: true });
  return undefined;
}

function lackOfRoomFor(map: ClusterMap, count: number): string | undefined {
  const nodes = stayingNodesOf(map);
  if (nodes.length < count)
    return `${count} replicas need ${count} nodes, but only ${nodes.length} can host replicas: add nodes first (\`sherd node --join\`)`;
  // More replicas than declared machines would lift the rule that keeps a quorum off any one machine.
  const machines = new Set(nodes.flatMap((node) => map.nodes.get(node)?.machine ?? [])).size;
  if (countsMachines(map) && machines < count)
    return `${count} replicas need ${count} machines, but only ${machines} can host replicas: add nodes on other machines first (\`sherd node --join\`). A node counts only if it declares its machine (\`--machine\`)`;
  if (Math.ceil((allShardsOf(map).length * count) / nodes.length) >= GROUPS_PER_NODE_MAX)
    return `a node would host more than ${GROUPS_PER_NODE_MAX} replicas: merge shards or add nodes first`;
  return undefined;
}

export function addToken(draft: MembershipDraft, token: JoinToken, nowMs: number): undefined {
  const valid = draft.membership.tokens.filter(({ untilMs, hash }) => untilMs > nowMs && hash !== token.hash);
  draft.set({ tokens: [...valid, token].slice(-JOIN_TOKENS_MAX) });
}

/**
 * Admits a node with a new data directory, either as the successor of a replaced node or as an additional member. The
 * node has generated a new id, `info.id`, so peers cannot confuse it with its predecessor.
 */
export function admitNode(draft: MembershipDraft, info: NodeInfo, credentials: JoinCredentials): string | undefined {
  const { map, membership } = draft;
  if (map.nodes.has(info.id)) return undefined;
  if (membership.former.includes(info.id)) return `${info.name} was removed: start it with an empty directory`;
  if (map.nodes.size >= NODES_MAX)
    return `the cluster already has ${NODES_MAX} nodes, which is the limit: run \`sherd cluster remove\` for a node first`;
  const holder = findNodeByName(draft, info.name);
  if (holder !== undefined) {
    const leaving = membership.leaving.find(({ node }) => node === holder.id);
    if (leaving?.why !== "replaced") {
      return `the cluster knows ${info.name} with another directory. If that directory is permanently lost, run \`sherd cluster replace ${info.name}\``;
    }
    if (leavesTooFewMachines(draft, holder, info)) {
      return `with ${info.name} on the machine ${info.machine}, too few machines would remain for ${membership.copies} replicas of each shard: start it on a machine that has no other node`;
    }
    draft.putNode({ ...holder, name: `${holder.name} (replaced)` });
    draft.putNode(info);
    draft.setLeaving(holder.id, { why: "replaced", successor: info.id });
    return undefined;
  }
  if (credentials.founder === true)
    return `${info.name} was removed from the cluster; with --join it becomes a new member`;
  const token = membership.tokens.find(
    ({ hash, untilMs }) => hash === credentials.tokenHash && untilMs > credentials.nowMs,
  );
  if (!credentials.certified && token === undefined) {
    return credentials.tokenHash === undefined
      ? "a new node needs a token: `sherd cluster token` creates one"
      : "the token is not valid or has expired: `sherd cluster token` creates a new one";
  }
  if (raisesCopies(draft, info)) draft.set({ copies: membership.copies + 1 });
  draft.putNode(info);
  return undefined;
}

/** True if the successor would take the last node off a machine that the shards need, to one that they already use. */
function leavesTooFewMachines(
  { map, membership: { copies } }: MembershipDraft,
  lost: NodeInfo,
  successor: NodeInfo,
): boolean {
  const others = countedNodesOf(map).filter((node) => node !== lost.id);
  return (
    new Spread(map, copies).isStrict &&
    countFailureDomains(map, others) < copies &&
    sharesMachine(map, successor, others)
  );
}

/** See COPIES_GROWN_MAX. Once shards have one replica on each of several machines, only a further machine adds one. */
function raisesCopies({ map, membership: { copies, areCopiesChosen } }: MembershipDraft, info: NodeInfo): boolean {
  if (areCopiesChosen || copies >= COPIES_GROWN_MAX) return false;
  if (countDeclaredMachines(map) <= 1) return copies === map.nodes.size;
  const nodes = [...map.nodes.keys()];
  return copies === countFailureDomains(map, nodes) && !sharesMachine(map, info, nodes);
}

const sharesMachine = (map: ClusterMap, { machine }: NodeInfo, nodes: readonly NodeId[]): boolean =>
  machine !== undefined && nodes.some((node) => map.nodes.get(node)?.machine === machine);
