/** Limits shared by several files of this folder. Sizes are in bytes, times in milliseconds. */

const MIB = 1024 * 1024;
/** Maximum size of a frame, and so of a message, between nodes. The largest log entry fits with a margin. */
export const PEER_FRAME_BYTES_MAX: number = 32 * MIB;
/** A connection is pinged if messages have not flowed in both directions during this interval. */
export const PEER_PING_MS = 1_000;
/**
 * A connection is closed when nothing was received for this long. Elections do not wait for this timeout, so it can be
 * much longer than theirs: it only cleans up connections to hosts that vanished, and must allow for a large frame on a
 * slow network.
 */
export const PEER_SILENCE_MS = 5_000;
/**
 * The silence that is tolerated after a peer's first busy frame. TLS cannot write a second one before the peer's event
 * loop runs again, so this must cover the longest command.
 */
export const PEER_BUSY_SILENCE_MS = 60_000;
/**
 * The silence that is tolerated after further busy frames. A step that sends none, such as a sort, can take seconds.
 */
export const PEER_BUSY_GAP_MS = 15_000;
