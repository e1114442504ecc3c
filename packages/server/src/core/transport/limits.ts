/** Limits shared by several files of this folder. Sizes are in bytes, times in milliseconds. */

import { KIB, MIB } from "../base/index.ts";

/** Maximum size of a frame, and so of a message, between nodes. The largest log entry fits with a margin. */
export const PEER_FRAME_BYTES_MAX: number = 32 * MIB;
/** A connection is pinged unless it has carried messages in both directions during this interval. */
export const PEER_PING_MS = 1_000;
/**
 * A connection is closed when nothing was received for this long. Elections do not wait for this timeout, so it can be
 * much longer than theirs: it only cleans up connections to hosts that vanished, and must allow for a large frame on a
 * slow network.
 */
export const PEER_SILENCE_MS = 5_000;
/**
 * A peer that runs a long command announces in a busy frame that its event loop is blocked. This timeout then replaces
 * PEER_SILENCE_MS. It must cover the longest command, because over TLS the peer cannot write a second busy frame until
 * its event loop runs again.
 */
export const PEER_BUSY_SILENCE_MS = 60_000;
/**
 * The timeout after the second and later busy frames. They show that the peer can send while it is blocked, so a
 * shorter timeout is enough. It must still cover one step of a command, such as a sort, which can take seconds.
 */
export const PEER_BUSY_GAP_MS = 15_000;
/**
 * Maximum frame size before the handshake completes. A hello that lists all nodes with the longest names and hosts
 * fits.
 */
export const PEER_HELLO_BYTES_MAX: number = 256 * KIB;
export const PEER_DIAL_MS = 1_000;
export const PEER_HANDSHAKE_MS = 2_000;
/**
 * A drain shows that the peer reads only if this many ticks in a row have found the connection full. With TLS, every
 * write applies backpressure for a moment, and then drains into the kernel's buffer even if the peer has vanished.
 */
export const BACKPRESSURE_TICKS_MIN = 2;
