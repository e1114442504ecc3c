/** Limits of snapshot transfers. */

/** A transfer is abandoned and restarted after this many ticks without a message from the other side. */
export const SNAPSHOT_STALL_TICKS = 200;
/** A side that waits for its own disk sends a keepalive at this interval. */
export const SNAPSHOT_KEEPALIVE_TICKS = 40;
/**
 * A side waits at most this long (10 minutes) for its disk. A hung engine must not hold the node's transfer lock for
 * ever.
 */
export const SNAPSHOT_STORE_WAIT_TICKS_MAX = 12_000;

/** The pattern matching steps that one read may take. A pathological pattern ends the scan step early. */
export const MATCH_STEPS_MAX = 500_000;
