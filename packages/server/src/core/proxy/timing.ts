/** The times that several parts of the proxy share. A new rule should use one of them rather than bring its own. */

/** The interval at which the host must call `RedisProxy.tick`. */
export const PROXY_TICK_MS = 20;
/** A healthy node answers a question within this time. No node is asked more often. */
export const ROUND_TRIP_MS: number = 2 * PROXY_TICK_MS;
/** A request or a node that has been silent for this long is slow. The proxy then asks why, before a hedge is due. */
export const SLOW_MS = 160;
/** The usual interval between two questions to a node. */
export const PROBE_MS = 250;
/** What has had no byte for this long is also tried another way. */
export const HEDGE_AFTER_MS = 300;
/** A node has failed after this long without an answer, or without a leader that another node reaches. */
export const PATIENCE_MS = 1_000;
/** What has failed is avoided for the first of these times, and for at most the second if it keeps failing. */
export const RETRY_MS = 100;
export const RETRY_MS_MAX = 2_000;
/** The proxy and a node exchange news of a quiet connection at this interval. Thousands of them may be quiet. */
export const KEEPALIVE_MS = 5_000;
/** A probe, lane, home or session is given up after this long without a use. */
export const IDLE_MS = 60_000;

/** Returns the delay after this many failures in a row, which must be at least one. */
export const retryDelayMs = (failures: number): number => Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** (failures - 1));
