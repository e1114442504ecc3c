/** The limits and timeouts of the client, each with its reason. Times are in milliseconds. */

/**
 * Connect timeout. A node on the same network accepts much sooner, and waiting longer only delays trying another node.
 */
export const CONNECT_TIMEOUT_MS = 5_000;
/**
 * How long a connection with commands in flight waits for any reply. This exceeds both the time for which a node holds
 * a request while there is no leader (3 s) and two elections, so a timeout means that the node or the network is down.
 */
export const REPLY_TIMEOUT_MS = 15_000;
/**
 * The reply timeout grows by 1 s for each MiB of a socket write, up to the minute that a node allows a large command.
 */
export const LARGE_WRITE_BYTES: number = 1024 * 1024;
export const LARGE_WRITE_EXTRA_MS = 1_000;
export const LARGE_WRITE_EXTRA_MS_MAX = 60_000;
/** Maximum commands in flight on one connection. A node stops reading from a connection at the same number. */
export const INFLIGHT_MAX = 4_096;
/** Maximum bytes in a connection's send buffer. A larger command is accepted when the buffer is empty. */
export const UNSENT_BYTES_MAX: number = 64 * 1024 * 1024;
/**
 * Redirections that a command follows before it backs off. More mean that the nodes temporarily disagree about a slot.
 */
export const REDIRECTS_MAX = 5;
/**
 * How long a command that had no effect is retried. This spans several failovers, yet still reports an outage promptly.
 */
export const RETRY_MS_MAX = 10_000;
/**
 * A shard stores a write's reply until the client's next write, and refuses other writes once such replies fill its room.
 * A reply above this size is therefore acknowledged if no write has followed after this delay.
 */
export const UNACKNOWLEDGED_BYTES_MAX: number = 16 * 1024;
export const ACKNOWLEDGE_DELAY_MS = 20;
/** Delay before the first retry. The delay doubles with each further retry. */
export const RETRY_DELAY_MS_MIN = 25;
/** Maximum delay between retries. */
export const RETRY_DELAY_MS_MAX = 400;
/** Maximum pending commands of one `ClusterConnections`, including those that wait for a retry. */
export const COMMANDS_MAX = 16_384;
/** If a node does not return the slot map within this time, the client also asks the next node. */
export const REFRESH_TIMEOUT_MS = 1_000;
/** Minimum interval between fetches of the slot map, so that a burst of MOVED replies causes only one fetch. */
export const REFRESH_INTERVAL_MS_MIN = 50;

// The remaining limits apply to `Client`.

/** Default timeout of a call. It allows for detecting a failed node and for an election, with a margin. */
export const CALL_TIMEOUT_MS = 15_000;
/**
 * Reply timeout of a `Client`'s connections. It is short because a `Client` can retry through another node, but longer
 * than the 3 s for which a node holds a request while there is no leader.
 */
export const CLIENT_REPLY_TIMEOUT_MS = 5_000;
/** Connect timeout of a `Client`. It is short because a `Client` can go through another node. */
export const CLIENT_CONNECT_TIMEOUT_MS = 2_000;
/** A node that takes this long to open a connection counts as slow, because the next one might miss the timeout. */
export const SLOW_OPEN_MS: number = CLIENT_CONNECT_TIMEOUT_MS / 2;
/** A failed node is presumed to be back after this time, because the client may never reconnect to a follower. */
export const FAILURE_MEMORY_MS = 60_000;
/** Maximum pending calls, whether queued or in flight. This many calls take a few MB of memory. */
export const CALLS_MAX = 65_536;
/** Maximum calls in flight to one shard. Further calls are queued in the client. */
export const SHARD_INFLIGHT_MAX = 1_024;
/**
 * Size of a session's sliding window of sequence numbers, which starts at the lowest one without a reply. It is half of
 * the shard's window, because the shard learns which replies have arrived only from the next write.
 */
export const SESSION_WINDOW = 512;
/** Interval at which the router checks the deadlines of pending calls. */
export const DEADLINE_CHECK_INTERVAL_MS = 50;
/** If a call has had no reply for this long, the client refreshes the slot map, because the leader may have changed. */
export const SLOW_CALL_MS = 1_000;
/** How long the client writes without a session after a server refused to open one. The user's rules may change meanwhile. */
export const SESSIONLESS_MS = 60_000;
/** How long `close` waits for the shards to close the client's sessions. Sessions that stay open expire later. */
export const SESSION_CLOSE_TIMEOUT_MS = 500;
/** Size of the connection pool for transactions that read. Each holds one connection; further transactions wait. */
export const POOL_CONNECTIONS_MAX = 64;
/** Maximum backoff before a transaction is retried after a conflict. */
export const CONFLICT_BACKOFF_MS_MAX = 50;
/** Maximum unread messages that a subscription buffers. */
export const MESSAGES_MAX = 65_536;
/**
 * Interval at which a subscription pings its node. Without pings, an idle subscription would not detect a dead node.
 */
export const PING_INTERVAL_MS = 10_000;
/** Interval at which the client polls replica lag for stale reads. */
export const LAG_POLL_INTERVAL_MS = 1_000;
/** Maximum commands in flight on one connection of a `Client`. All shards that a node leads share the connection. */
export const CLIENT_INFLIGHT_MAX = 65_536;
/** Maximum concurrent blocking commands, such as BLPOP. Each has its own connection. */
export const BLOCKING_COMMANDS_MAX = 256;
/**
 * How long such a connection is kept for the next command, which a busy worker sends at once. It is short, because an
 * element that a pop across shards has taken can count as reserved until the connection waits again or closes.
 */
export const WAIT_CONNECTION_IDLE_MS = 20;
/** Interval at which the client pings the nodes at which blocking commands wait. It is also how late a ping may be. */
export const WAIT_PING_INTERVAL_MS = 500;
/** A wait that gets an error after this time had been accepted, because a node without a leader refuses within 3 s. */
export const HEALTHY_WAIT_MS = 5_000;
/** A timeout that never ends. Only `Timer` supports it. */
export const NO_TIMEOUT_MS: number = Number.POSITIVE_INFINITY;
