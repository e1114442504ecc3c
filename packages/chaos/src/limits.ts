/** The limits of the chaos test, each with its reason. Times are in milliseconds. */

/** Time for a started node to become ready: to recover, find its peers and learn the leaders, even on a busy host. */
export const NODE_READY_MS_MAX = 60_000;
/** A shard must acknowledge a write within this time once one of its quorums has worked for that long. */
export const WAIT_MS_MAX = 5_000;
/** After the last fault, every shard must acknowledge a write within this time, even if the host stalls. */
export const RECOVERY_MS_MAX = 30_000;
/** Time for the clients to stop. It exceeds the longest client timeout plus one retry. */
export const CLIENTS_STOP_MS_MAX = 40_000;
/** Time for the final read of every key. */
export const FINAL_READS_MS_MAX = 60_000;
/** Time for the comparison of the replicas. It exceeds the time after which `sherd cluster verify` gives up. */
export const VERIFY_MS_MAX = 90_000;
/** Time for the linearizability checks. Histories that have not been checked by then count as undecided. */
export const CHECK_MS_MAX = 60_000;
/** Time for a graceful shutdown: the node's own limits (3 s to transfer leaderships, 10 s to close) plus a margin. */
export const NODE_STOP_MS_MAX = 20_000;
/**
 * The run fails unless it finishes within this time after --minutes. It is the sum of the later phases plus a margin.
 */
export const MARGIN_MS: number =
  NODE_READY_MS_MAX +
  RECOVERY_MS_MAX +
  CLIENTS_STOP_MS_MAX +
  FINAL_READS_MS_MAX +
  VERIFY_MS_MAX +
  CHECK_MS_MAX +
  NODE_STOP_MS_MAX +
  30_000;

/** A key is replaced by a new one after this many operations, so that the checker can decide its history quickly. */
export const KEY_OPERATIONS_MAX = 300;
/** A key is also replaced after this many unknown outcomes. In the worst case, each doubles the checker's search. */
export const KEY_UNKNOWN_MAX = 25;
/** The same limit for multi-key and conditional writes (NX, XX), for which the worst case is the usual one. */
export const SLOT_UNKNOWN_MAX = 5;
/** Maximum number of commands that a client pipelines. */
export const PIPELINE_MAX = 4;
/** How long a client waits after a failed command, so that it does not reconnect to a dead node in a tight loop. */
export const BACK_OFF_MS = 100;

/** Size of the tmpfs. It fits a node's disk reserve (128 MiB), its retained log (256 MiB), open segments and data. */
export const SMALL_DISK_BYTES: number = 768 * 1024 * 1024;
