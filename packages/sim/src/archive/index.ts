/**
 * An archiver follows the cluster through its faults, and restores are compared with the clients'
 * writes. The decisions are those of `core/archive`. The object store and its layout (`transfer/archive`) are not simulated.
 */
export { Archiver } from "./archiver.ts";
export { inputOf } from "./audit.ts";
export { ArchivedNodes } from "./nodes.ts";
export { Restore } from "./restore.ts";
export { EQUALS_MIRROR, EQUALS_SOURCE, FEED_CONVERGES, FEED_TIMES } from "./standby-target.ts";
export { ArchiveWorkload } from "./workload.ts";
