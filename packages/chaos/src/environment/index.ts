/**
 * environment: the infrastructure into which faults are injected: network namespaces and a small disk.
 *
 * Invariants
 * - The name of every system resource starts with the run's prefix. `dispose` removes them all, even after a partial
 *   setup.
 * - A feature that this host cannot provide is skipped and reported with the reason.
 *
 * This folder does not decide when faults occur.
 */
export { Environment } from "./environment.ts";
export type { Namespaces } from "./namespaces.ts";
export type { SmallDisk } from "./small-disk.ts";
