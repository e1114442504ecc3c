import { type GroupId, groupId, LEVEL_3, type NodeId, replicaId, utf8Bytes } from "../../base/index.ts";
import { type CommandSpec, defineInternalCommand, NO_KEYS } from "../../execution/commands/index.ts";
import { Opcode } from "../../execution/state-machine/index.ts";
import { fromJson } from "./json.ts";
import { areAssignments, withMovedSlots } from "./layout.ts";
import { membershipOf, placementsOf, shardInfoOf } from "./membership.ts";
import { areSettings, type ClusterSettings } from "./settings.ts";
import { type ClusterMap, type OwnedSlots, type ReshardPlan, type ShardInfo } from "./types.ts";

/** The log operation of the meta group whose argument is a `MapEdit`. */
export const EDIT_MAP: CommandSpec = defineInternalCommand({
  name: "map.edit",
  opcode: Opcode.editMap,
  level: 3,
  arity: -1,
  flags: ["write"],
  keys: NO_KEYS,
});

/** A compare-and-set on the cluster map. All of its parts take effect, or none. */
export interface MapEdit {
  /** The map version that the edit is based on. The edit is rejected if the current version differs. */
  readonly expected?: number;
  /** Records handovers. An edit with nothing else needs no `expected`, because epochs order them. */
  readonly moved?: readonly OwnedSlots[];
  /** Replaces the order to move slots, or removes it. */
  readonly reshard?: ReshardPlan | null;
  /** Adds a shard without slots, which gets the next group id and new replica ids. */
  readonly newShard?: NewShard;
  /** Replaces the values of these settings, and keeps the others. */
  readonly settings?: Partial<ClusterSettings>;
}

export interface NewShard {
  /** The nodes of its first replicas, the preferred leader first. */
  readonly nodes: readonly NodeId[];
  readonly isCoordinator: boolean;
}

/**
 * Chooses the nodes for a new shard: reachable nodes before others, and then those with the fewest replicas. The one
 * that is the preferred leader of the fewest groups comes first. Returns undefined if the shard would have no quorum.
 */
export function placeNewShard(map: ClusterMap, isUp: (node: NodeId) => boolean): NodeId[] | undefined {
  const { copies, leaving } = membershipOf(map);
  const placements = placementsOf(map);
  const loads = [...map.nodes.keys()]
    .filter((node) => !leaving.some((one) => one.node === node))
    .map((node) => ({
      node,
      down: Number(!isUp(node)),
      replicas: placements.filter(({ replicas }) => replicas.some((one) => one.node === node)).length,
      leads: placements.filter(({ replicas }) => replicas[0]?.node === node).length,
    }));
  const chosen = loads.sort((a, b) => a.down - b.down || a.replicas - b.replicas || a.leads - b.leads).slice(0, copies);
  if (chosen.filter(({ down }) => down === 0).length * 2 <= chosen.length) return undefined;
  return chosen.sort((a, b) => a.down - b.down || a.leads - b.leads).map(({ node }) => node);
}

/** Returns the edited map, or the same map if the edit was based on another version or does not fit this one. */
export function editMap(map: ClusterMap, edit: MapEdit, version: number): ClusterMap {
  const { expected, newShard, settings, moved, reshard } = edit;
  const mayOwnSlots = ({ group }: { readonly group: GroupId }): boolean =>
    group !== map.coordinator && shardInfoOf(map, group) !== undefined;
  if (moved?.every(mayOwnSlots) === false || reshard?.target.every(mayOwnSlots) === false) return map;
  if (moved !== undefined) {
    const changed = withMovedSlots(map, moved);
    return changed === map ? map : { ...changed, version };
  }
  if (expected !== map.version) return map;
  if (newShard?.nodes.some((node) => !map.nodes.has(node))) return map;
  if (newShard?.isCoordinator === true && map.coordinator !== undefined) return map;
  return {
    ...(newShard === undefined ? map : withShard(map, newShard, version)),
    version,
    ...(reshard !== undefined && { reshard: reshard ?? undefined }),
    ...(settings !== undefined && { settings: { ...map.settings, ...settings } }),
  };
}

function withShard(map: ClusterMap, { nodes, isCoordinator }: NewShard, version: number): ClusterMap {
  const { nextReplica } = membershipOf(map);
  const group: GroupId = groupId(Math.max(...placementsOf(map).map((placement) => placement.group)) + 1);
  const replicas = nodes.map((node, at) => ({ replica: replicaId(nextReplica + at), node }));
  const creation = { version, voters: replicas.map(({ replica }) => replica), level: LEVEL_3 };
  const shard: ShardInfo = { group, slots: [], replicas, epoch: 1, creation };
  return {
    ...map,
    slotlessShards: [...(map.slotlessShards ?? []), shard],
    coordinator: isCoordinator ? group : map.coordinator,
    // The new version rejects membership changes that were planned without this shard and would reuse its replica ids.
    membership: map.membership && { ...map.membership, version, nextReplica: nextReplica + nodes.length },
  };
}

export const encodeMapEdit = (edit: MapEdit): Uint8Array => utf8Bytes(JSON.stringify(edit));

/**
 * Returns undefined for invalid bytes. Callers must validate before proposing, because a replica that finds invalid
 * bytes in an entry can only stop.
 */
export function decodeMapEdit(bytes: Uint8Array): MapEdit | undefined {
  const plain = fromJson(bytes);
  if (typeof plain !== "object" || plain === null) return undefined;
  const { expected, newShard, settings, moved, reshard } = plain as Partial<Record<keyof MapEdit, unknown>>;
  if (moved !== undefined) {
    const areValid = areAssignments(moved) && (moved as OwnedSlots[]).every(({ epoch }) => Number.isSafeInteger(epoch));
    return areValid ? { moved: moved as OwnedSlots[] } : undefined;
  }
  if (reshard !== undefined && reshard !== null && !isReshardPlan(reshard)) return undefined;
  if (!Number.isSafeInteger(expected) || (newShard !== undefined && !isNewShard(newShard))) return undefined;
  return settings === undefined || areSettings(settings) ? (plain as MapEdit) : undefined;
}

function isReshardPlan({ target, bytesPerSecond }: Partial<Record<keyof ReshardPlan, unknown>>): boolean {
  return areAssignments(target) && typeof bytesPerSecond === "number" && bytesPerSecond > 0;
}

function isNewShard(plain: unknown): boolean {
  if (typeof plain !== "object" || plain === null) return false;
  const { nodes, isCoordinator } = plain as Partial<Record<keyof NewShard, unknown>>;
  if (typeof isCoordinator !== "boolean" || !Array.isArray(nodes)) return false;
  return nodes.length > 0 && new Set(nodes).size === nodes.length;
}
