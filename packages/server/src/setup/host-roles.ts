/** Which hosts a setup has now, and which of them archive. */
import type { ClusterFile, ClusterFileNode } from "../planning/cluster-file.ts";
import { type BackupLocation, isBucket } from "./backup-location.ts";

interface Members {
  readonly cluster: ClusterFile;
  readonly retired: readonly string[];
}

/** Use this in place of the cluster file's nodes, which keep the lines of retired founders. */
export const hostsOf = ({ cluster, retired }: Members): ClusterFileNode[] =>
  cluster.nodes.filter(({ name }) => !retired.includes(name));

/**
 * A bucket gets a second archiver, which waits until the other one fails. Hosts keep their order, so a host that stays
 * never loses its archiver.
 */
export function archiversOf(setup: Members & { readonly archiver: string; readonly backup: BackupLocation }): string[] {
  const second = hostsOf(setup).find(({ name }) => name !== setup.archiver);
  return second !== undefined && isBucket(setup.backup.location) ? [setup.archiver, second.name] : [setup.archiver];
}
