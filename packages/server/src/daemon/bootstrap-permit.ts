/**
 * A bootstrap permit is a file that allows a node without data to form a new cluster, even if the cluster file has
 * `"begun": true`. The command that creates a cluster writes the permit next to the data directories, and a node deletes
 * it when it becomes a member. Hosts that lose their data later have no permit, so they cannot form a second, empty cluster.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import type { ClusterFile } from "../planning/cluster-file.ts";
import { ensureDirectory, syncDirectory } from "./durable-file.ts";

const PREFIX = "new-cluster-";

/** `data` is the parent of the nodes' directories. Only the file's name matters. */
const permitPath = (data: string, { cluster }: ClusterFile): string => join(data, PREFIX + cluster);

export const isBootstrapPermit = (name: string): boolean => name.startsWith(PREFIX);

/** Durably writes the permit, and creates `data` if necessary. Throws the file system's errors. */
export function grantBootstrapPermit(data: string, file: ClusterFile): void {
  ensureDirectory(data);
  // An exclusive creation follows no link, so root can safely write into the directory of the node's user.
  if (!hasBootstrapPermit(data, file))
    writeFileSync(permitPath(data, file), "This file lets an empty node bootstrap its cluster, once.\n", {
      flag: "wx",
    });
  syncDirectory(data);
}

export const hasBootstrapPermit = (data: string, file: ClusterFile): boolean => existsSync(permitPath(data, file));

/** Durably removes the permit, if there is one. Throws SHERD_DATA_OWNER, because a permit must not outlive its use. */
export function removeBootstrapPermit(data: string, file: ClusterFile | undefined): void {
  if (file === undefined || !hasBootstrapPermit(data, file)) return;
  const path = permitPath(data, file);
  try {
    // Another node of this host may be removing it too.
    rmSync(path, { force: true });
    syncDirectory(data);
  } catch (cause) {
    const advice = `Let the node's user write to ${data}, and start the node again.`;
    throw new SherdError("SHERD_DATA_OWNER", `${path} cannot be removed: ${(cause as Error).message}.`, {
      cause,
      advice,
    });
  }
}
