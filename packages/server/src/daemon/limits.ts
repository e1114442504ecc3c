/** The timeouts and counts of the process lifecycle, with their reasons. */
import { LOG_WRITE_HANG_MS } from "../core/base/index.ts";

// --- Stopping one node
/** The interval at which a node that delays its stop asks the others for their status. */
export const STOP_POLL_MS = 500;
/** A leadership transfer takes a few round trips. Beyond this time, an ordinary election is faster. */
export const LEADERSHIP_TRANSFER_MS_MAX = 3_000;
/**
 * Closing flushes the memtable and closes the write-ahead log. Beyond this time the disk is considered hung. No
 * acknowledged write depends on a clean close.
 */
export const CLOSE_MS_MAX = 10_000;
/** A component that takes this long to close is logged. */
export const CLOSE_SLOW_MS = 1_000;
/**
 * A second signal exits the process immediately. But npm and wrapper scripts deliver one Ctrl-C two or three times, so
 * signals within this time of the first one count as the same signal.
 */
export const SAME_SIGNAL_MS = 500;
/** The time to wait for the diagnostic log to be written before the process exits. */
export const LOG_DRAIN_MS_MAX = 1_000;
/** The longest wait for the fatal log line when the disk hangs. It covers the start of a thread on a busy host. */
export const FATAL_LOG_MS_MAX = 2_000;
/** The time that an embedded node's thread may take to exit after a fatal error. Beyond it, the disk is hung. */
export const THREAD_END_MS_MAX = 2_000;

// --- Supervising nodes
/** The interval at which a node's event loop sends a heartbeat to its supervisor. */
export const HEARTBEAT_MS = 1_000;
/** The interval at which the supervisor polls for heartbeats. */
export const WATCH_MS = 1_000;
/**
 * The number of polls without a heartbeat after which a ready node is killed as hung. It exceeds the node's own timeout
 * for a hung disk, so that the node can report that cause itself.
 */
export const MISSED_POLLS_MAX: number = (LOG_WRITE_HANG_MS + 5_000) / WATCH_MS;
/** The same limit for a node that is not ready yet. Recovery reads the write-ahead log without yielding. */
export const MISSED_POLLS_STARTING_MAX: number = 120_000 / WATCH_MS;
/** After a start was killed, the next gets this many times as long, because the write-ahead log may be long. */
export const SLOW_START_FACTOR = 5;
/** The delays before consecutive restarts. The first restart after a crash is immediate. */
export const RESTART_BACKOFF_MS: readonly number[] = [0, 500, 1_000, 2_000, 4_000, 8_000, 10_000];
/** After a node has been ready for this long, its restart backoff is reset. */
export const STABLE_MS = 10_000;
/** The maximum restart delay of a node that became ready. Even a node that crashes repeatedly is useful in between. */
export const READY_BACKOFF_MS_MAX = 500;
/** The time that a node may take to stop before it is killed. It exceeds the node's own timeouts. */
export const STOP_MS_MAX: number = LEADERSHIP_TRANSFER_MS_MAX + CLOSE_MS_MAX + 2_000;

// --- The diagnostic log
export const LOG_FILE_BYTES_MAX: number = 10 * 1024 * 1024;
export const LOG_FILES_MAX = 5;
/** The lines that may wait for a slow or hanging disk. Further lines are dropped. */
export const LOG_BACKLOG_BYTES_MAX: number = 16 * 1024 * 1024;

// --- Status requests
export const STATUS_TIMEOUT_MS = 2_000;
/** Exceeds the status of the largest cluster, which lists all nodes and every replica of every shard. */
export const STATUS_BYTES_MAX: number = 64 * 1024 * 1024;
