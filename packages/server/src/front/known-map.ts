import type { ClusterMap } from "../core/replication/cluster/index.ts";

/**
 * `/status` leaves out the map if this request header has the map's tag. A client that asks every node would otherwise
 * receive and validate a copy from each. Older releases ignore the header.
 */
export const KNOWN_MAP_HEADER = "sherd-known-map";

/** Release 0.2.0 does not show the membership, so its copy of a map does not replace a newer node's. */
export const mapTagOf = ({ clusterId, version, membership }: ClusterMap): string =>
  `${clusterId} ${version} ${membership !== undefined}`;
