/**
 * planning: the cluster file, the layout of nodes on hosts, and the bootstrap plan.
 *
 * Invariants
 * - The bootstrap plan is a function of the cluster file without its addresses and labels. Nodes whose files would give
 *   different plans have different cluster ids, so they never form a group together.
 *
 * It starts no process, and does not change a cluster after its bootstrap.
 */
export {
  type ClusterFile,
  type ClusterFileNode,
  checkClusterFile,
  DEFAULT_PORTS,
  parseClusterFile,
} from "./cluster-file.ts";
