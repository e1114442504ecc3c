import type { NodeApi } from "../../../node/index.ts";
import { clusterSettingsOf } from "../../../replication/cluster/index.ts";
import type { ServerInfo } from "../../admin/index.ts";

/**
 * Returns a view of `own` in which the settings that the node was not given follow the cluster map. A joining node gets
 * the map only after its ports have opened, so callers must not keep these values. Until then, the mode is undefined.
 */
export const withClusterDefaults = (own: ServerInfo, node: Pick<NodeApi, "map" | "mapIsCurrent">): ServerInfo =>
  Object.create(own, {
    respPortMode: {
      get: () =>
        own.respPortMode ??
        (node.mapIsCurrent || node.map.nodes.size > 0 ? clusterSettingsOf(node.map).respPortMode : undefined),
    },
    closeWhenCutOff: { get: () => own.closeWhenCutOff ?? clusterSettingsOf(node.map).closeWhenCutOff },
  }) as ServerInfo;
