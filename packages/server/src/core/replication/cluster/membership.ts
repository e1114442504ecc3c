import {
  type ClusterId,
  type GroupId,
  isHexId,
  META_GROUP,
  type NodeId,
  type ReplicaId,
  utf8Bytes,
} from "../../base/index.ts";
import { fromJson, isCount, isText, listOf, objectWith, optional } from "./json.ts";
import type { ClusterMap, LeavingNode, Membership, NodeInfo, ReplicaInfo, ShardInfo } from "./types.ts";

/**
 * Number of removed replicas that a map remembers. A node that misses more removals keeps the rows of its removed
 * replica until it is assigned a newer replica of that group.
 */
export const REMOVED_REPLICAS_MAX = 1_000;
/**
 * Number of removed nodes that a map remembers. A node that returns after more removals is treated as unknown and hosts
 * nothing.
 */
export const FORMER_NODES_MAX = 1_000;

/** The replicas of one group, the preferred leader first. */
export interface Placement {
  readonly group: GroupId;
  readonly replicas: readonly ReplicaInfo[];
}

/**
 * A membership change as stored in an entry of the meta group. It holds the complete new state and is applied
 * atomically.
 */
export interface MembersChange {
  /** The membership version that the change is based on. The change is rejected if the current version differs. */
  readonly expected: number;
  /**
   * Set by the first change only: the cluster's new id, so that initial nodes that are bootstrapped again cannot pose
   * as this cluster.
   */
  readonly clusterId?: ClusterId;
  readonly nodes: readonly NodeInfo[];
  /** The placement of every group. */
  readonly placements: readonly Placement[];
  readonly membership: Omit<Membership, "version">;
}

/** Returns the map's membership. If the membership was never changed, derives it from the placement. */
export function membershipOf(map: ClusterMap): Membership {
  if (map.membership !== undefined) return map.membership;
  let last = map.lastRemoval?.lastReplica ?? 0;
  for (const { replicas } of placementsOf(map)) for (const { replica } of replicas) last = Math.max(last, replica);
  const copies = Math.max(1, ...map.shards.map(({ replicas }) => replicas.length));
  return {
    version: Math.max(
      map.lastRemoval?.membershipVersion ?? 0,
      ...allShardsOf(map).map(({ creation }) => creation?.version ?? 0),
    ),
    firstId: map.clusterId,
    copies,
    nextReplica: last + 1,
    leaving: [],
    removed: [],
    former: [],
    tokens: [],
  };
}

/** The original cluster id, which nodes present until they learn of a membership change. */
export const originalIdOf = ({ clusterId, membership }: Pick<ClusterMap, "clusterId" | "membership">): ClusterId =>
  membership?.firstId ?? clusterId;

/** True if `map` can be a later version of `known`: it has the same cluster id, or has replaced that original id. */
export const isSuccessorOf = (map: ClusterMap, known: ClusterMap): boolean =>
  map.clusterId === known.clusterId || (known.membership === undefined && map.membership?.firstId === known.clusterId);

/** The shards with slots, and then those without. */
export const allShardsOf = ({ shards, slotlessShards }: ClusterMap): readonly ShardInfo[] =>
  slotlessShards === undefined ? shards : [...shards, ...slotlessShards];

export function shardInfoOf({ shards, slotlessShards }: ClusterMap, group: GroupId): ShardInfo | undefined {
  return shards.find((shard) => shard.group === group) ?? slotlessShards?.find((shard) => shard.group === group);
}

/** The coordinator's shard. It is added before the cluster serves, and stays for ever. */
export const coordinatorOf = (map: ClusterMap): GroupId | undefined => map.coordinator;

export function placementsOf(map: ClusterMap): Placement[] {
  return [{ group: META_GROUP, replicas: map.metaReplicas }, ...allShardsOf(map)];
}

/** The highest group id that has been assigned. */
export const lastGroupOf = (map: ClusterMap): number =>
  Math.max(map.lastRemoval?.lastGroup ?? 0, ...placementsOf(map).map(({ group }) => group));

/** True if the shard has existed and was removed. A group that is newer than the map is unknown, but not removed. */
export const isShardRemoved = (map: ClusterMap, group: GroupId): boolean =>
  group !== META_GROUP && group <= (map.lastRemoval?.lastGroup ?? 0) && shardInfoOf(map, group) === undefined;

/** The replicas that the map plans for a group. Empty for an unknown group. */
export function membersOf(map: ClusterMap, group: GroupId): readonly ReplicaInfo[] {
  return group === META_GROUP ? map.metaReplicas : (shardInfoOf(map, group)?.replicas ?? []);
}

export function nodeOf(map: ClusterMap, group: GroupId, replica: ReplicaId): NodeId | undefined {
  return membersOf(map, group).find((member) => member.replica === replica)?.node;
}

/** The preferred leader of a group: its first replica that is not leaving. Undefined if all replicas are leaving. */
export const preferredLeader = (map: ClusterMap, group: GroupId): ReplicaInfo | undefined =>
  stayingMembersOf(map, group)[0];

export function stayingMembersOf(map: ClusterMap, group: GroupId): ReplicaInfo[] {
  const leaving = map.membership?.leaving ?? [];
  return membersOf(map, group).filter(
    ({ node, leaves }) => leaves === undefined && !leaving.some((gone) => gone.node === node),
  );
}

/** Returns the map with the new membership, or the same map if the change was based on another membership version. */
export function changeMembers(map: ClusterMap, change: MembersChange, version: number): ClusterMap {
  if (change.expected !== membershipOf(map).version) return map;
  const replicasOf = new Map(change.placements.map(({ group, replicas }) => [group, replicas]));
  const nodes = change.nodes.map((node): [NodeId, NodeInfo] => {
    const known = map.nodes.get(node.id);
    // Keep the known addresses: the node may have announced new ones since the change was built.
    return [node.id, known === undefined ? node : { ...known, name: node.name }];
  });
  const placed = (shard: ShardInfo): ShardInfo => ({
    ...shard,
    replicas: replicasOf.get(shard.group) ?? shard.replicas,
  });
  return {
    ...map,
    clusterId: change.clusterId ?? map.clusterId,
    version,
    nodes: new Map(nodes),
    metaReplicas: replicasOf.get(META_GROUP) ?? map.metaReplicas,
    shards: map.shards.map(placed),
    ...(map.slotlessShards !== undefined && { slotlessShards: map.slotlessShards.map(placed) }),
    membership: { ...change.membership, version },
  };
}

/**
 * Handles the restart, with its data, of a node that an operator had declared lost. Unless a successor has replaced it,
 * the node stays a full member. Otherwise it would remain a voter that never leads, and whose replicas are removed
 * first when another node is lost.
 */
export function cancelReplacement(membership: Membership, node: NodeId, version: number): Membership {
  const isThisNode = (one: LeavingNode): boolean =>
    one.node === node && one.why === "replaced" && one.successor === undefined;
  if (!membership.leaving.some(isThisNode)) return membership;
  return { ...membership, version, leaving: membership.leaving.filter((one) => !isThisNode(one)) };
}

export const encodeMembersChange = (change: MembersChange): Uint8Array => utf8Bytes(JSON.stringify(change));

/**
 * Returns undefined for invalid bytes. Callers must validate before proposing, because a replica that finds invalid
 * bytes in an entry can only stop.
 */
export function decodeMembersChange(bytes: Uint8Array): MembersChange | undefined {
  const plain = fromJson(bytes);
  if (typeof plain !== "object" || plain === null) return undefined;
  const { expected, clusterId, nodes, placements, membership } = plain as Partial<Record<keyof MembersChange, unknown>>;
  if (clusterId !== undefined && !isId(clusterId)) return undefined;
  if (!isCount(expected) || !isListOf(nodes, isNamed) || !isListOf(placements, isPlacement)) return undefined;
  return isMembership(membership) ? (plain as MembersChange) : undefined;
}

export function isMembership(plain: unknown): boolean {
  if (typeof plain !== "object" || plain === null) return false;
  const { firstId, copies, nextReplica, leaving, removed, removedIntact, former, tokens, targets } = plain as Partial<
    Record<keyof Membership, unknown>
  >;
  return (
    isId(firstId) &&
    isCount(copies) &&
    isCount(nextReplica) &&
    [leaving, removed, former, tokens].every(Array.isArray) &&
    areTargets(targets) &&
    optional(listOf(isCount))(removedIntact)
  );
}

const areTargets = optional(listOf(objectWith({ group: isCount, nodes: listOf(isText) })));

const isId = (value: unknown): boolean => typeof value === "string" && isHexId(value);

const isListOf = (value: unknown, fits: (one: object) => boolean): boolean =>
  Array.isArray(value) && value.every((one) => typeof one === "object" && one !== null && fits(one));

const isNamed = (one: object): boolean => "id" in one && "name" in one && "addresses" in one;
const isPlacement = (one: object): boolean =>
  "group" in one && "replicas" in one && isListOf(one.replicas, (replica) => "replica" in replica && "node" in replica);

/** True if the map lists the replica or its shard as removed, or assigns the node a newer replica of the same group. */
export function isRemoved(map: ClusterMap, node: NodeId, group: GroupId, replica: ReplicaId): boolean {
  if (isShardRemoved(map, group)) return true;
  if (map.membership === undefined) return false;
  if (map.membership.removed.includes(replica)) return true;
  return membersOf(map, group).some((other) => other.node === node && other.replica > replica);
}
