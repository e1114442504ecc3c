import {
  firstLevelOf,
  type GroupId,
  groupId,
  type Level,
  type NodeId,
  replicaId,
  rulesAt,
  utf8Bytes,
} from "../../base/index.ts";
import { type CommandSpec, defineInternalCommand, NO_KEYS } from "../../execution/commands/index.ts";
import { Opcode } from "../../execution/state-machine/index.ts";
import type { ComparisonRecord } from "./comparison.ts";
import { fromJson } from "./json.ts";
import { areAssignments, withMovedSlots } from "./layout.ts";
import type { GroupKind } from "./loads.ts";
import { areSkips, isComparisonRecord } from "./map-check.ts";
import { allShardsOf, lastGroupOf, membershipOf, placementsOf } from "./membership.ts";
import { isOtherSite, type RespEndpoint } from "./other-site.ts";
import { areParameterValues, type ParameterValues, withParameters } from "./parameters.ts";
import { isPeerSecretEdit, type PeerSecretEdit, withPeerSecret } from "./peer-secret.ts";
import { placeGroups } from "./placement.ts";
import { isRecoveryProgress, type RecoveryProgress, withRecoveryProgress } from "./recovery-progress.ts";
import { areSettings, type ClusterSettings } from "./settings.ts";
import {
  type ClusterMap,
  type CommandSkip,
  type OwnedSlots,
  type ReshardPlan,
  type ShardInfo,
  type SlotAssignment,
} from "./types.ts";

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
  /** Records that slots have new owners. Such an edit needs no `expected`, because the higher epoch always wins. */
  readonly moved?: readonly OwnedSlots[];
  /** Records the progress of the running recovery with this number. An edit with this does nothing else. */
  readonly recovery?: RecoveryProgress;
  /** It needs format level 10, and no `expected`. An edit with this does nothing else. */
  readonly peerSecret?: PeerSecretEdit;
  /** Replaces the plan for moving slots. Null removes the plan. */
  readonly reshard?: ReshardPlan | null;
  /** Adds a shard without slots, which gets the next group id and new replica ids. */
  readonly newShard?: NewShard;
  /** The same for several shards, none of which is the coordinator. `reshard` may already name them. */
  readonly newShards?: readonly NewShard["nodes"][];
  /**
   * Removes a shard without slots, which must have been sealed at the expected version. An edit with this does nothing
   * else.
   */
  readonly removeShard?: GroupId;
  /** Replaces the values of these settings, and keeps the others. */
  readonly settings?: Partial<ClusterSettings>;
  /** Sets these parameters of all nodes, and keeps the others. It needs format level 10. */
  readonly parameters?: ParameterValues | undefined;
  /** Replaces the list of skipped commands. */
  readonly skips?: readonly CommandSkip[];
  /** Records a backup. */
  readonly lastBackupAtMs?: number;
  /** Replaces the list of archives, or removes it if it is null. */
  readonly archives?: NonNullable<ClusterMap["archives"]> | null;
  /** Replaces the record of the comparison of replicas. */
  readonly comparison?: ComparisonRecord;
  /** Replaces the state of the standby, or removes it if it is null. */
  readonly standby?: NonNullable<ClusterMap["standby"]> | null;
  /** Records a demotion, which lasts until an edit turns `read-only` off. */
  readonly demote?: true;
  /** Goes with `demote`. */
  readonly otherSite?: readonly RespEndpoint[];
}

interface NewShard {
  /** The nodes of its first replicas, the preferred leader first. */
  readonly nodes: readonly NodeId[];
  readonly isCoordinator: boolean;
}

/** Chooses the nodes for new shards. Returns undefined if a shard would have no quorum. */
export function placeNewShards(
  map: ClusterMap,
  count: number,
  isUp: (node: NodeId) => boolean,
  kind: GroupKind = "shard",
): NodeId[][] | undefined {
  const sizes = new Array<number>(count).fill(membershipOf(map).copies);
  const shards = placeGroups(map, sizes, { kind, existing: placementsOf(map), isUp });
  return shards.every((hosts) => hosts.filter((node) => isUp(node)).length * 2 > hosts.length) ? shards : undefined;
}

export const placeCoordinator = (map: ClusterMap, isUp: (node: NodeId) => boolean): NodeId[] | undefined =>
  placeNewShards(map, 1, isUp, "coordinator")?.[0];

/**
 * Returns the edited map, or the same map if the edit was based on another version or does not fit this one. New shards
 * start at `level`, which is that of the meta group.
 */
export function editMap(
  map: ClusterMap,
  edit: MapEdit,
  version: number,
  level: Level = firstLevelOf("hasCoordinator"),
): ClusterMap {
  const { expected, newShard, newShards = [], settings, moved, reshard, lastBackupAtMs, archives } = edit;
  if (edit.recovery !== undefined) return withRecoveryProgress(map, edit.recovery, version);
  if (edit.peerSecret !== undefined) return withPeerSecret(map, edit.peerSecret, version);
  if (moved !== undefined) {
    const changed = mayOwnSlots(map, moved) ? withMovedSlots(map, moved) : map;
    return changed === map ? map : { ...changed, version };
  }
  if (expected !== map.version) return map;
  if (edit.removeShard !== undefined) return withoutShard(map, edit.removeShard, version);
  const added = [
    ...(newShard === undefined ? [] : [newShard]),
    ...newShards.map((nodes) => ({ nodes, isCoordinator: false })),
  ];
  if (added.some(({ nodes }) => nodes.some((node) => !map.nodes.has(node)))) return map;
  if (newShard?.isCoordinator === true && map.coordinator !== undefined) return map;
  const grown = withShards(map, added, version, level);
  if (!mayOwnSlots(grown, reshard?.target ?? [])) return map;
  return {
    ...grown,
    version,
    ...(edit.skips !== undefined && { skips: edit.skips }),
    ...(lastBackupAtMs !== undefined && { lastBackupAtMs }),
    ...(archives !== undefined && rulesAt(level).hasArchive && { archives: archives ?? undefined }),
    ...(edit.comparison !== undefined && { comparison: edit.comparison }),
    ...(edit.standby !== undefined && standbyFields(map, edit.standby)),
    ...(edit.demote === true && { demotedAt: version, otherSite: edit.otherSite }),
    ...(settings?.readOnly === false && map.demotedAt !== undefined && { demotedAt: undefined, otherSite: undefined }),
    ...(reshard !== undefined && { reshard: reshard ?? undefined }),
    ...(settings !== undefined && { settings: { ...map.settings, ...settings } }),
    ...(edit.parameters !== undefined && { parameters: withParameters(map.parameters, edit.parameters, version) }),
  };
}

function standbyFields(map: ClusterMap, standby: MapEdit["standby"]): Pick<ClusterMap, "standby" | "wasStandby"> {
  if (standby !== null) return { standby, wasStandby: undefined };
  return map.standby === undefined ? {} : { standby: undefined, wasStandby: true };
}

function mayOwnSlots(map: ClusterMap, ranges: readonly SlotAssignment[]): boolean {
  const groups = new Set(allShardsOf(map).map(({ group }) => group));
  return ranges.every(({ group }) => group !== map.coordinator && groups.has(group));
}

function withShards(map: ClusterMap, added: readonly NewShard[], version: number, level: Level): ClusterMap {
  if (added.length === 0) return map;
  let { nextReplica } = membershipOf(map);
  const firstGroup = lastGroupOf(map) + 1;
  const shards = added.map(({ nodes }, at): ShardInfo => {
    const replicas = nodes.map((node, rank) => ({ replica: replicaId(nextReplica + rank), node }));
    nextReplica += nodes.length;
    const creation = { version, voters: replicas.map(({ replica }) => replica), level };
    return { group: groupId(firstGroup + at), slots: [], replicas, epoch: 1, creation };
  });
  return {
    ...map,
    slotlessShards: [...(map.slotlessShards ?? []), ...shards],
    coordinator: shards.find((_shard, at) => added[at]?.isCoordinator)?.group ?? map.coordinator,
    // The new version rejects membership changes that were planned without these shards and would reuse their replica
    // ids.
    membership: map.membership && { ...map.membership, version, nextReplica },
  };
}

function withoutShard(map: ClusterMap, removed: GroupId, version: number): ClusterMap {
  const slotlessShards = map.slotlessShards?.filter(({ group }) => group !== removed);
  const isNeeded = removed === map.coordinator || map.reshard?.target.some(({ group }) => group === removed) === true;
  if (isNeeded || slotlessShards?.length === map.slotlessShards?.length) return map;
  const { nextReplica, version: membershipVersion } = membershipOf(map);
  const lastRemoval = { lastGroup: lastGroupOf(map), lastReplica: nextReplica - 1, membershipVersion };
  return { ...map, version, slotlessShards, lastRemoval };
}

export const encodeMapEdit = (edit: MapEdit): Uint8Array => utf8Bytes(JSON.stringify(edit));

/**
 * Returns undefined for invalid bytes. Callers must validate before proposing, because a replica that finds invalid
 * bytes in an entry can only stop.
 */
export function decodeMapEdit(bytes: Uint8Array): MapEdit | undefined {
  const plain = fromJson(bytes);
  if (typeof plain !== "object" || plain === null) return undefined;
  const {
    expected,
    newShard,
    newShards = [],
    settings,
    moved,
    reshard,
    lastBackupAtMs = 0,
    archives,
  } = plain as Partial<Record<keyof MapEdit, unknown>>;
  if ("recovery" in plain) return isRecoveryProgress(plain.recovery) ? { recovery: plain.recovery } : undefined;
  if ("peerSecret" in plain) return isPeerSecretEdit(plain.peerSecret) ? { peerSecret: plain.peerSecret } : undefined;
  if (moved !== undefined) {
    const areValid = areAssignments(moved) && (moved as OwnedSlots[]).every(({ epoch }) => Number.isSafeInteger(epoch));
    return areValid ? { moved: moved as OwnedSlots[] } : undefined;
  }
  if ("standby" in plain && plain.standby !== null && !isStandby(Object(plain.standby))) return undefined;
  if ("demote" in plain && plain.demote !== true) return undefined;
  if ("otherSite" in plain && !isOtherSite(plain.otherSite)) return undefined;
  if ("parameters" in plain && !areParameterValues(plain.parameters)) return undefined;
  if ("skips" in plain && !areSkips(plain.skips)) return undefined;
  if ("comparison" in plain && !isComparisonRecord(plain.comparison)) return undefined;
  if (!Number.isSafeInteger(lastBackupAtMs) || !areArchives(archives ?? [])) return undefined;
  if (reshard !== undefined && reshard !== null && !isReshardPlan(reshard)) return undefined;
  if (!Number.isSafeInteger(expected) || (newShard !== undefined && !isNewShard(newShard))) return undefined;
  if (!Array.isArray(newShards) || !newShards.every((nodes) => isNewShard({ nodes, isCoordinator: false })))
    return undefined;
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

const isStandby = ({ timeMs, isLoading, loadVersion }: Record<string, unknown>): boolean =>
  Number.isSafeInteger(timeMs) && Number.isSafeInteger(loadVersion) && typeof isLoading === "boolean";

const areArchives = (value: unknown): boolean =>
  Array.isArray(value) &&
  value.every((pair) => Array.isArray(pair) && typeof pair[0] === "string" && Number.isSafeInteger(pair[1]));
