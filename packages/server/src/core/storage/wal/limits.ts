/** The default sizes and intervals of the WAL. */

const MIB = 1024 * 1024;

export const LOG_SEGMENT_BYTES: number = 64 * MIB;
export const LOG_FRAME_BYTES_MAX: number = 32 * MIB;
/** Entries are kept for slow followers until the WAL, for all groups together, reaches this size. */
export const LOG_RETAINED_BYTES_MAX: number = 256 * MIB;
/**
 * A follower that is receiving a snapshot will need the entries after it, so the leader *pins* those entries. To keep
 * them, the WAL may exceed LOG_RETAINED_BYTES_MAX by this much. If that is not enough, the transfer starts over.
 */
export const LOG_PINNED_BYTES_MAX: number = 1024 * MIB;
/**
 * The WAL drops an entry only when the entry's rows are in SSTables. A vote-only replica writes no rows, so all its new
 * entries must stay. To keep them, the WAL may exceed LOG_RETAINED_BYTES_MAX by this much. Beyond that the replica
 * stops, so that the node's other replicas keep their disk space.
 */
export const LOG_VOTE_ONLY_BYTES_MAX: number = 1024 * MIB;
/**
 * After this long without a write, the WAL writes an empty frame, the *sync marker*. Recovery takes a corrupt last
 * frame for a torn write, and drops it. If a marker follows that frame, recovery knows that the frame was synced, and
 * reports the corruption instead.
 */
export const SYNC_MARKER_IDLE_MS = 1_000;
/**
 * The WAL is *quiet* if it writes less than LOG_QUIET_SEGMENT_SHARE of a segment in LOG_QUIET_MS. A quiet WAL deletes
 * its unneeded segment files. A busy WAL keeps them for reuse, because it would soon have to create them again.
 */
export const LOG_QUIET_MS = 30_000;
export const LOG_QUIET_SEGMENT_SHARE: number = 1 / 64;
