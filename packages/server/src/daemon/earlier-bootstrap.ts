/** What a node with a new directory can tell about a bootstrap that has happened without it. */
import { existsSync } from "node:fs";
import { SherdError } from "../core/base/index.ts";
import type { ClusterMap } from "../core/replication/cluster/index.ts";
import { type ClusterFile, clusterIdOf, readClusterFile } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { presetVariantsOf } from "../planning/preset.ts";
import { hasBootstrapPermit } from "./bootstrap-permit.ts";
import { membershipMarkerPath } from "./membership-marker.ts";

/** A deadline that is further ahead gives no permit yet. It would stay in force long after the cluster has formed. */
const DEADLINE_HOURS_MAX = 24;
const HOUR_MS = 3_600_000;

interface Places {
  readonly clusterFile?: string | undefined;
  readonly data: string;
}

/** Returns why an empty node must not bootstrap now, or undefined if it may. */
export function bootstrapEvidence(file: ClusterFile, { clusterFile, data }: Places): string | undefined {
  // A permit overrides only the file. A marker shows that the cluster has really run.
  const changed = changedMembership(file, data);
  if (changed !== undefined || hasBootstrapPermit(data, file)) return changed;
  const later = file.nodes.find(({ joined }) => joined === true);
  if (later !== undefined) return `${clusterFile} says that ${later.name} joined the cluster after its bootstrap`;
  if (file.begun !== true) return undefined;
  const lacking = `${data} has no permit to form the cluster of ${clusterFile}`;
  const until = presentDeadlineOf(file, clusterFile);
  if (until === undefined) return lacking;
  const aheadMs = Date.parse(until) - Date.now();
  if (aheadMs <= 0) return `${lacking}, whose deadline ${until} has passed`;
  if (aheadMs <= DEADLINE_HOURS_MAX * HOUR_MS) return undefined;
  return `${lacking}, whose deadline ${until} is more than ${DEADLINE_HOURS_MAX} hours ahead`;
}

/** Kubernetes replaces the file of a running pod. While the file is invalid or names another cluster, it permits nothing. */
function presentDeadlineOf({ cluster }: ClusterFile, path: string | undefined): string | undefined {
  try {
    const present = path === undefined ? undefined : readClusterFile(path);
    return present?.cluster === cluster ? present.bootstrapUntil : undefined;
  } catch (error) {
    if (error instanceof SherdError) return undefined;
    throw error;
  }
}

export function changedMembership(file: ClusterFile, data: string): string | undefined {
  const mark = presetVariantsOf(file)
    .map((variant) => membershipMarkerPath(data, clusterIdOf(variant)))
    .find((path) => existsSync(path));
  return mark === undefined ? undefined : `${mark} says that the cluster's membership has changed since its bootstrap`;
}

/** The way to begin again where no permit can be given. */
export const ADVICE_FOR_ANOTHER_CLUSTER =
  "Only to begin with a new, empty cluster, use a new data directory, and unless `sherd start` runs it, a new file from `sherd plan`.";

/** What an operator can do if no member answers a node that must not bootstrap. */
export function adviceWithoutCluster(file: ClusterFile | undefined, { clusterFile, data }: Places): string {
  const mayBePermitted = file !== undefined && changedMembership(file, data) === undefined;
  return [
    "If the cluster has run before, mount the volumes with its data, start its other nodes, and check their addresses.",
    "If all its data is lost, create a new cluster and restore a backup (docs/guide/backup.md, After the loss of all nodes).",
    mayBePermitted
      ? `Only to form a new, empty cluster, run \`sherd permit --cluster ${clusterFile} --data ${data}\` on each of its hosts, or set bootstrap.until with Helm.`
      : ADVICE_FOR_ANOTHER_CLUSTER,
  ].join(" ");
}

export const otherPlansOf = (file: ClusterFile, own: ClusterMap): ClusterMap[] =>
  presetVariantsOf(file)
    .filter((variant) => clusterIdOf(variant) !== own.clusterId)
    .map(bootstrapPlan);
