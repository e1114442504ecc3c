import type { ClusterMap } from "../core/replication/cluster/index.ts";

/**
 * `/status` leaves out the map if this request header has the map's tag. A client that asks every node would otherwise
 * receive and validate a copy from each.
 */
export const KNOWN_MAP_HEADER = "sherd-known-map";

/** Tools and nodes of the last release compute the same tag. */
export const mapTagOf = ({ clusterId, version, membership }: ClusterMap): string =>
  `${clusterId} ${version} ${membership !== undefined}`;
