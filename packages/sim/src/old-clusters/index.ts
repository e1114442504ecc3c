/**
 * Opens the recorded clusters of old releases (`test/e2e/data/cluster-*.tar.br`) under faults. Each has three nodes that
 * were killed under load. The usual checkers must see a log from its first entry on, so these runs have their own.
 */
export { recordedReleases } from "./recording.ts";
export { OLD_CLUSTERS, playOldClusters } from "./run.ts";
