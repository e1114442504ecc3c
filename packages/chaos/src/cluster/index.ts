/**
 * cluster: real `sherd node` processes, for the chaos test and for the tests in `test/`.
 *
 * Invariants
 * - A process hands out each port once, and all ports are below the ephemeral port range.
 * - Nodes exit when the process that started them exits.
 *
 * This folder does not depend on a test runner, and does not dispose of clusters automatically.
 */
export { type PlacedCluster, type PlacedNode, ProcessCluster, type ProcessClusterOptions } from "./cluster.ts";
export { SherdProcess } from "./node-process.ts";
export { freePorts } from "./ports.ts";
