import type { ClusterMap } from "../../replication/cluster/index.ts";

interface MapSource {
  readonly map: ClusterMap;
  onMap(listener: () => void): void;
}

/**
 * Calls the listener whenever the node learns of a SHERD.STANDBY DEMOTE. A node that has been out of reach learns only
 * of the last one, and of none if the cluster has been opened since.
 */
export function onDemotion(node: MapSource, listener: (demotedAt: number) => void): void {
  let known = node.map.demotedAt;
  node.onMap(() => {
    const { demotedAt } = node.map;
    if (demotedAt === undefined || demotedAt === known) return;
    known = demotedAt;
    listener(demotedAt);
  });
}
