/** What a node with a new directory can tell about a bootstrap that has happened without it. */
import { existsSync } from "node:fs";
import type { ClusterMap } from "../core/replication/cluster/index.ts";
import { type ClusterFile, clusterIdOf } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { presetVariantsOf } from "../planning/preset.ts";
import { hasBootstrapPermit } from "./bootstrap-permit.ts";
import { membershipMarkerPath } from "./membership-marker.ts";

export function bootstrapEvidence(
  file: ClusterFile,
  { clusterFile, data }: { readonly clusterFile?: string | undefined; readonly data: string },
): string | undefined {
  // A permit overrides only the file. A marker shows that the cluster has really run.
  if (!hasBootstrapPermit(data, file)) {
    if (file.begun === true) return `${clusterFile} says that the cluster is already bootstrapped`;
    const later = file.nodes.find(({ joined }) => joined === true);
    if (later !== undefined) return `${clusterFile} says that ${later.name} joined the cluster after its bootstrap`;
  }
  const mark = presetVariantsOf(file)
    .map((variant) => membershipMarkerPath(data, clusterIdOf(variant)))
    .find((path) => existsSync(path));
  return mark === undefined ? undefined : `${mark} says that the cluster's membership has changed since its bootstrap`;
}

export const otherPlansOf = (file: ClusterFile, own: ClusterMap): ClusterMap[] =>
  presetVariantsOf(file)
    .filter((variant) => clusterIdOf(variant) !== own.clusterId)
    .map(bootstrapPlan);
