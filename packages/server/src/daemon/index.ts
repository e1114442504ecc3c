/**
 * daemon: the lifecycle of processes.
 *
 * This module contains the identity of a data directory, the process of one node from start to exit, and the launcher
 * that supervises the nodes of a local cluster. `compose.ts` assembles a node from core, platform and front. No other
 * file here knows the internals of a node.
 *
 * Invariants
 * - A data directory is used by one process at a time, and only by the node and cluster that it was created for. Its
 *   boot counter is durable before the node contacts any peer, and no value is used twice.
 * - Nothing is written to a directory that is rejected.
 * - An unhandled error exits the process before any other code runs.
 * - Nodes exit when their launcher exits, even if the launcher is killed.
 *
 * This module does not choose leaders, move replicas, or change a cluster after its bootstrap.
 */
export { Launcher } from "./launcher.ts";
export { type LocalCluster, openLocalCluster } from "./local-cluster.ts";
export { LocalProxy } from "./local-proxy.ts";
export { checkPortsFree } from "./ports.ts";
export { checkSharedSettings } from "./shared-settings.ts";
export { EXIT_REFUSED } from "./supervision.ts";
