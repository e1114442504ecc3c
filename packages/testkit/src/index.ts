/**
 * testkit: process clusters, free ports, a network with faults, load, statistics and process metrics, for the
 * benchmarks, the chaos test and the tests in `test/`.
 *
 * Invariants
 * - A process hands out each port once, and all ports are below the ephemeral port range.
 * - The nodes of a `ProcessCluster` exit when the process that started them exits.
 *
 * This package does not depend on a test runner, so the caller must stop each cluster that it starts.
 */
export { Bystanders } from "./bystanders.ts";
export { afterSeconds, closedLoop, type LoadResult } from "./closed-loop.ts";
export { FaultyBuild, type Mistake } from "./faulty-build.ts";
export { freePortRange, freePorts } from "./ports.ts";
export { type ClusterSpec, type NodeSpec, ProcessCluster, type ProcessClusterOptions } from "./process-cluster.ts";
export {
  cpuSecondsOf,
  endedChildrenCpuSeconds,
  mainThreadCpuSeconds,
  memoryMib,
  resetPeakMemory,
  runQueueWaitMs,
  StealTime,
  threadsCpuSeconds,
} from "./procfs.ts";
export { ProxyProcess, type ProxyProcessOptions } from "./proxy-process.ts";
export { addressOf, between, HOSTS, NEW_NAMESPACES, Router, sentBy, sentTo, withPeers } from "./router.ts";
export { permit, printedPlan, SHERD_CLI, SherdProcess, sherd } from "./sherd-process.ts";
export { type LatencySummary, summarizeLatencies } from "./statistics.ts";
