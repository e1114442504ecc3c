/** Keeps an edit of the cluster file from reaching the nodes if they would refuse to start with it. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import { type ClusterFile, clusterIdOf, originalNodesOf, readClusterFile } from "../planning/cluster-file.ts";
import { presetVariantsOf } from "../planning/preset.ts";
import { OPERATOR } from "./names.ts";

/** The operator's copy of the cluster file from which the folders were last derived. */
export const LAST_CLUSTER_FILE = "last-cluster.json";

/** A derived copy that is broken proves nothing, and is about to be rewritten. */
function copyAt(path: string): { path: string; file: ClusterFile }[] {
  try {
    return existsSync(path) ? [{ path, file: readClusterFile(path) }] : [];
  } catch (error) {
    if (error instanceof SherdError) return [];
    throw error;
  }
}

/** Throws SHERD_CLUSTER_FILE if the file has the `cluster` value of the derived copies, but describes another bootstrap. */
export function checkFounders(directory: string, edited: ClusterFile): void {
  // A setup of release 0.10.0 has copies only in the hosts' folders.
  const folders = readdirSync(directory).filter((name) => name !== OPERATOR);
  const paths = [join(OPERATOR, LAST_CLUSTER_FILE), ...folders.map((name) => join(name, "cluster.json"))];
  const copies = paths
    .flatMap((path) => copyAt(join(directory, path)))
    .filter(({ file }) => file.cluster === edited.cluster);
  const ids = presetVariantsOf(edited).map(clusterIdOf);
  const [first] = copies;
  if (first === undefined || copies.some(({ file }) => ids.includes(clusterIdOf(file)))) return;
  const founders = originalNodesOf(first.file).map(({ name }) => name);
  throw new SherdError(
    "SHERD_CLUSTER_FILE",
    `${join(directory, OPERATOR, "cluster.json")} no longer describes the bootstrap of its cluster, whose founders are ${founders.join(", ")}. The nodes would exit at their next start.`,
    {
      advice: `Restore its nodes, shards, replicas and assignment from ${first.path}. A host leaves with \`sherd setup remove-host\` or \`replace-host\`. Only if the cluster has never run, change a digit of its \`cluster\` value instead.`,
    },
  );
}
