/**
 * archive: writes a continuous backup to an object store (`follow.ts`), and finds what a restore needs in it
 * (`catalog.ts`). docs/formats/archive.md describes the objects.
 *
 * Invariants
 * - Creating a segment is the only commit point, so an archiver may be killed at any time, and two may run at once.
 * - The nodes are told only positions and times that are stored. The time advances only while its objects are found.
 * - Every request of an archiver runs in `Tasks`, so only `failures.ts` decides which error ends it.
 * - While the store is unavailable, the archiver holds one segment, and the nodes keep the rest.
 *
 * This module does not decide which times are restorable (`core/archive` does), and replays nothing.
 */
export { Catalog } from "./catalog.ts";
export { checkArchive } from "./check.ts";
export { openArchivedCluster } from "./cluster.ts";
export { follow } from "./follow.ts";
export type { Span } from "./types.ts";
