/**
 * Finds out that this node's disk hangs or is slow, and moves the leaderships to other nodes (docs/inside/disk-health.md).
 *
 * Invariants
 * - Nothing here waits for the disk.
 * - A group that no other member can lead keeps its leader, or gets it back.
 * - Latency alone never makes a node unready.
 */

export { ElectionGuard } from "./election-guard.ts";
export { LeadershipBackoff } from "./leadership-backoff.ts";
export { type DiskHealth, DiskMonitor, type DiskReports, diskFindingOf } from "./monitor.ts";
export { OperationAges } from "./operation-ages.ts";
export { upperMedian } from "./sync-latency.ts";
