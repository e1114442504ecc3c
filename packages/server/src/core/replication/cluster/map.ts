import {
  type ClusterId,
  isHexId,
  NEWEST_RULES,
  nodeId,
  type Rules,
  SherdError,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import { invalidPartOf } from "./map-check.ts";
import { cancelReplacement } from "./membership.ts";
import type { ClusterMap, NodeInfo } from "./types.ts";
import type { UsersChange } from "./users.ts";

const FORMAT = 1;
/**
 * The format of a map with users. A version without ACL support must reject such a map, or it would admit every client.
 */
const FORMAT_WITH_USERS = 2;
/** The format of a map whose membership has changed, with or without users. */
const FORMAT_WITH_MEMBERS = 3;
/** The format of a map with slotless shards or settings, with or without the other parts. */
const FORMAT_EDITED = 4;

export function emptyMap(clusterId: ClusterId): ClusterMap {
  return { clusterId, version: 0, nodes: new Map(), metaReplicas: [], shards: [] };
}

/** Encodes the map for a client or an archive, without the cluster's secret. */
export const encodeMap = (map: ClusterMap): Uint8Array => encodeMapWithSecret({ ...map, peerSecret: undefined });

/** Encodes the map as JSON: people read it in plan files, and it is small and rarely changes. Only nodes may get this. */
export function encodeMapWithSecret(map: ClusterMap): Uint8Array {
  return utf8Bytes(
    JSON.stringify({
      format: formatOf(map),
      clusterId: map.clusterId,
      version: map.version,
      nodes: [...map.nodes.values()],
      metaReplicas: map.metaReplicas,
      shards: map.shards,
      users: map.users,
      membership: map.membership,
      slotlessShards: map.slotlessShards,
      layout: map.layout,
      firstLayout: map.firstLayout,
      reshard: map.reshard,
      lastRemoval: map.lastRemoval,
      recovery: map.recovery,
      skips: map.skips,
      coordinator: map.coordinator,
      settings: map.settings,
      parameters: map.parameters,
      lastBackupAtMs: map.lastBackupAtMs,
      archives: map.archives,
      comparison: map.comparison,
      standby: map.standby,
      wasStandby: map.wasStandby,
      demotedAt: map.demotedAt,
      otherSite: map.otherSite,
      peerSecret: map.peerSecret,
    }),
  );
}

function formatOf({ users, membership, slotlessShards, settings }: Omit<ClusterMap, "nodes">): number {
  if (slotlessShards !== undefined || settings !== undefined) return FORMAT_EDITED;
  if (membership !== undefined) return FORMAT_WITH_MEMBERS;
  return users === undefined ? FORMAT : FORMAT_WITH_USERS;
}

type Encoded = Omit<ClusterMap, "nodes"> & { readonly format: number; readonly nodes: readonly NodeInfo[] };

/** `where` names the source of the bytes in error messages. */
export function decodeMap(bytes: Uint8Array, where: string): ClusterMap {
  let plain: Encoded;
  try {
    plain = (JSON.parse(utf8(bytes)) ?? {}) as Encoded;
  } catch (error) {
    throw new SherdError("SHERD_DATA_FORMAT", `The cluster map in ${where} is not JSON.`, { cause: error });
  }
  const { format, users, membership, slotlessShards, coordinator, settings, layout, firstLayout, reshard } = plain;
  if (typeof plain.clusterId !== "string" || !isHexId(plain.clusterId) || format !== formatOf(plain)) {
    throw new SherdError("SHERD_DATA_FORMAT", `The cluster map in ${where} has format ${format}.`);
  }
  const invalid = invalidPartOf(plain);
  if (invalid !== undefined)
    throw new SherdError("SHERD_DATA_FORMAT", `The cluster map in ${where} has ${invalid} that cannot be read.`);
  return {
    clusterId: plain.clusterId,
    version: plain.version,
    nodes: new Map(plain.nodes.map((node) => [nodeId(node.id), node])),
    metaReplicas: plain.metaReplicas,
    shards: plain.shards,
    users,
    membership,
    ...(plain.peerSecret !== undefined && { peerSecret: plain.peerSecret }),
    ...(format === FORMAT_EDITED && {
      slotlessShards,
      coordinator,
      settings,
      parameters: plain.parameters,
      layout,
      firstLayout,
      reshard,
      lastRemoval: plain.lastRemoval,
      lastBackupAtMs: plain.lastBackupAtMs,
      archives: plain.archives,
      comparison: plain.comparison,
      standby: plain.standby,
      wasStandby: plain.wasStandby,
      demotedAt: plain.demotedAt,
      otherSite: plain.otherSite,
      recovery: plain.recovery,
      skips: plain.skips,
    }),
  };
}

/**
 * Returns the map updated with the node's announcement, or the same map if the announcement is not newer. A process
 * that has announced itself without a machine may add one later.
 */
export function announceNode(
  map: ClusterMap,
  info: NodeInfo,
  version: number,
  rules: Rules = NEWEST_RULES,
): ClusterMap {
  const known = map.nodes.get(info.id);
  // An unknown node cannot join by announcing itself. Joining needs the operator's consent and a membership entry.
  if (known === undefined || known.bootCounter > info.bootCounter) return map;
  if (known.bootCounter === info.bootCounter) {
    if (!rules.hasMachines || known.machine !== undefined || info.machine === undefined) return map;
    return { ...map, version, nodes: new Map(map.nodes).set(info.id, { ...known, machine: info.machine }) };
  }
  const nodes = new Map(map.nodes);
  nodes.set(info.id, { ...info, name: known.name });
  const { membership } = map;
  return { ...map, version, nodes, membership: membership && cancelReplacement(membership, info.id, version) };
}

/** Returns the map with the new users, or the same map if the change was based on another version of the user list. */
export function changeUsers(map: ClusterMap, change: UsersChange, version: number): ClusterMap {
  if (change.expected !== usersVersion(map)) return map;
  return { ...map, version, users: { version, list: change.list } };
}

export const usersVersion = (map: ClusterMap): number => map.users?.version ?? 0;
