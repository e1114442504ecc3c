/**
 * A bootstrap permit lets an empty node bootstrap although its cluster file says `begun`. The installer of `sherd init`
 * creates it next to the node's directory, so it is lost with the disk. The node removes it when it becomes a member.
 * Hosts that lose their data later therefore never form a second, empty cluster.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import type { ClusterFile } from "../planning/cluster-file.ts";
import { syncDirectory } from "./durable-file.ts";

/** `data` is the parent of the nodes' directories. Only the file's name matters. */
const permitPath = (data: string, { cluster }: ClusterFile): string => join(data, `new-cluster-${cluster}`);

export const hasBootstrapPermit = (data: string, file: ClusterFile): boolean => existsSync(permitPath(data, file));

/** Durably removes the permit, if there is one. Throws SHERD_DATA_OWNER, because a permit must not outlive its use. */
export function removeBootstrapPermit(data: string, file: ClusterFile | undefined): void {
  if (file === undefined || !hasBootstrapPermit(data, file)) return;
  const path = permitPath(data, file);
  try {
    rmSync(path);
    syncDirectory(data);
  } catch (cause) {
    const advice = `Let the node's user write to ${data}, and start the node again.`;
    throw new SherdError("SHERD_DATA_OWNER", `${path} cannot be removed: ${(cause as Error).message}.`, {
      cause,
      advice,
    });
  }
}
