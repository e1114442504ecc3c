/**
 * keyspace: handlers for commands on the whole keyspace (SCAN, KEYS, DBSIZE, FLUSHALL, SCRIPT, FUNCTION) and for
 * blocking commands. Each handler sends several requests to the shards.
 *
 * Invariants
 * - A command on the whole keyspace reads a bounded number of keys per request, buffers a bounded reply, and finishes
 *   within a bounded time. At that time limit, SCAN returns what it has found so far.
 * - Except on the cluster port, KEYS and DBSIZE see all shards at one moment (`one-moment.ts`).
 * - SCAN returns every key that exists during the whole iteration (`scan.ts` explains why). The connection keeps no
 *   state for it.
 * - On the cluster port, a command covers only some shards, because cluster clients ask every master (`listing.ts`).
 *   KEYS and DBSIZE cover those whose lister is this node, and fail if the masters' replies may not add up
 *   (`planShare`). The others cover the slots that this node leads or has recently led, and leave a shard out only if
 *   they know that another node leads it.
 *
 * It does not: read rows or check expiry (the replica does).
 */

export { BlockedClients } from "./blocking.ts";
export { clusterSnapshotHandlers } from "./cluster-snapshots.ts";
export { combinedError } from "./combined-error.ts";
export { isAtomicFor, recordCoordinatedWrite } from "./coordination.ts";
export { executeOrCoordinate } from "./execute.ts";
export { functionArguments } from "./functions.ts";
export { keyspaceHandlers } from "./handlers.ts";
export { LeaderKeyCounts } from "./leader-key-counts.ts";
export { replyAfterLoad } from "./loading.ts";
export { checkReadOnly, isReadOnlyFor } from "./read-only.ts";
export { MUST_WAIT, ReplyReservation } from "./reply-reservation.ts";
export { checkScriptFlush } from "./scripts.ts";
export {
  type KeyScope,
  type KeyspaceClient,
  NO_MAP,
  oneSlotPerShard,
  sendToShard,
  sendToShards,
  slotsInScope,
} from "./shards.ts";
export { collectSlotStats, type StatsBySlot } from "./slot-stats.ts";
