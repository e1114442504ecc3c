import { diskFindingOf } from "../disk-health/index.ts";
import type { NodeObservations, Problem } from "./model.ts";

/** The stuck or slow disks of this node and of its peers. */
export function diskHealthProblems({ diskHealth, map }: NodeObservations): Problem[] {
  const ofPeers = diskHealth.faultyPeers.map(({ node, state }): Problem => {
    const text = `the disk of ${map.nodes.get(node)?.name ?? node} is ${state === "stuck" ? "stuck" : "slow"}`;
    return { kind: "peer-disk", unready: false, text };
  });
  if (diskHealth.state === "ok") return ofPeers;
  const isStuck = diskHealth.state === "stuck";
  return [
    { kind: isStuck ? "disk-stuck" : "disk-slow", unready: isStuck, text: diskFindingOf(diskHealth) },
    ...ofPeers,
  ];
}
