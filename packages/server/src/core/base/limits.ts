/**
 * The limits that several folders share. Sizes are in bytes and times in milliseconds, unless the name says otherwise.
 *
 * Some limits depend on the format level (`level.ts`). A limit that is "part of the log format" is checked while an
 * entry is applied. All replicas must use the same value, so it can change only with a new format level. A name that
 * starts with LEVEL_1 or LEVEL_2 gives the last level that enforces the limit. Some of those limits also serve as sizes
 * for buffers and estimates at every level.
 */

import { KIB, MIB } from "./units.ts";

// --- Client requests
/**
 * The maximum length of a key. Older format levels allow less (see `RequestLimits`). The store keeps the length of a
 * key in 15 bits.
 */
export const KEY_BYTES_MAX: number = 16 * KIB;
/**
 * The longest string that one row may hold. Only entries below format level 3 have written such rows. From level 3 on,
 * long values are split into pages, and the limits are in `string-limits.ts`.
 */
export const ROW_VALUE_BYTES_MAX: number = 8 * MIB;
/** The maximum length of a value below format level 3, where it must fit into one log entry, WAL frame and row. */
export const LEVEL_2_VALUE_BYTES_MAX: number = ROW_VALUE_BYTES_MAX;
/**
 * The maximum size of a reply below format level 3. Such a reply is forwarded between nodes in one frame
 * (PEER_FRAME_BYTES_MAX is twice this size).
 */
export const LEVEL_2_REPLY_BYTES_MAX: number = 16 * MIB;
/**
 * The maximum size of a reply from format level 3 on. Each element of a reply counts as its length plus 32 bytes, so
 * this allows 512 MiB of data in two million elements.
 */
export const REPLY_BYTES_MAX: number = 576 * MIB;
/**
 * The maximum number of elements in a reply that is built from one JavaScript object per element. HGETALL and LRANGE
 * build theirs without such objects.
 */
export const REPLY_OBJECTS_MAX: number = 2_500_000;
/** The heap memory of one such object, beyond the 32 bytes that its element adds to the size of the reply. */
export const REPLY_OBJECT_BYTES = 112;
/** The maximum total size of the sources of one BITOP, which blocks the event loop of every replica while it runs. */
export const LEVEL_2_BITOP_BYTES_MAX: number = 4 * LEVEL_2_VALUE_BYTES_MAX;
/**
 * The maximum total size of the values that one command or EXEC needs in memory at once. This limit and the next two
 * are part of the log format. `COMMAND_LIMITS` has their counterparts for level 3.
 */
export const LEVEL_2_COMMAND_VALUES_BYTES_MAX: number = 64 * MIB;
/**
 * The maximum number of row lookups by one command or EXEC at format level 2. Repeated lookups count, and each takes
 * about 1 µs. The limit admits every EXEC of level 1, which has at most 73,728 arguments and two lookups per argument.
 */
export const LEVEL_2_COMMAND_ROWS_MAX: number = 160 * KIB;
/**
 * The maximum number of bytes that one command or EXEC scans or writes at format level 2. Repeats count, and each byte
 * takes 0.3 to 1.4 ns. LEVEL_1_TRANSACTION_WORK_MAX explains the value.
 */
export const LEVEL_2_COMMAND_WORK_BYTES_MAX: number = 144 * MIB;
/** The maximum size of a command that is logged in one entry. A larger one is logged in parts. */
export const ONE_ENTRY_COMMAND_BYTES_MAX: number = LEVEL_2_VALUE_BYTES_MAX + 64 * KIB;
/**
 * The maximum size of the values that are buffered for a client that reads its replies slowly. Further values are
 * dropped, and are read from the store again when the buffer has drained. Two of the largest rows fit, so that one can
 * be fetched while the client reads the other.
 */
export const CONNECTION_OUTPUT_BYTES_MAX: number = 2 * (LEVEL_2_VALUE_BYTES_MAX + KIB);
/**
 * The number of bytes read from all clients of a port in one iteration of the Node.js event loop. Handling that much
 * takes 2 to 10 ms. Above this limit, sockets are paused and then resumed in round-robin order.
 */
export const INPUT_ITERATION_BYTES_MAX: number = 4 * MIB;
/** The number of paused sockets that are resumed per iteration of the Node.js event loop. */
export const INPUT_ITERATION_SOCKETS_MAX = 32;

// --- Client connections
/**
 * When connections or input memory run short, a connection is closed if its partially received command has grown by
 * less than PARTIAL_COMMAND_GROWTH_BYTES_MIN within this time. A working client sends faster than that.
 */
export const PARTIAL_COMMAND_CHECK_MS = 10_000;
export const PARTIAL_COMMAND_GROWTH_BYTES_MIN: number = 10 * KIB;

// --- Users and passwords
/** All users are stored in the cluster map, which every node holds in memory and fetches in one message. */
export const USERS_MAX = 1_000;
export const USER_NAME_BYTES_MAX = 255;
/** The maximum size of one user's ACL rules, whose patterns are matched against every key of every command. */
export const USER_RULES_BYTES_MAX: number = 16 * KIB;
/** The maximum total size of the names and rules of all users. */
export const USERS_BYTES_MAX: number = 256 * KIB;
/** The number of wrong passwords after which a connection is closed. */
export const AUTH_FAILURES_MAX = 10;

// --- Transactions at format level 1 (`execution/commands/machinery/level-1/transaction.ts`)
/**
 * The maximum number of bytes by which a transaction may grow values beyond the data that it sent, for example with
 * SETRANGE at a large offset. All changes of a transaction are held in memory until it commits.
 */
export const LEVEL_1_TRANSACTION_GROWTH_BYTES_MAX: number = 8 * LEVEL_2_VALUE_BYTES_MAX;
/** The maximum total size of the values that a transaction writes. A short COPY command can write a large value. */
export const LEVEL_1_TRANSACTION_WRITES_BYTES_MAX: number = 2 * LEVEL_2_COMMAND_VALUES_BYTES_MAX;
/** The maximum total size of the replies of one EXEC. A session stores them in one row, like the reply to any write. */
export const LEVEL_1_TRANSACTION_REPLY_BYTES_MAX: number = 8 * MIB;

// --- Pub/sub, whose messages exist only in the output buffers of subscribers
/** The maximum length of a channel name. Longer names would make every pattern match more expensive. */
export const CHANNEL_BYTES_MAX: number = KEY_BYTES_MAX;
/**
 * The maximum size of a message, which is sent to other nodes in one frame. It decides whether PUBLISH fails in a
 * script, so it is part of the log format.
 */
export const PUBLISHED_BYTES_MAX: number = 8 * MIB;

// --- Key scans
/** The maximum number of keys in one step of a scan. */
export const SCAN_STEP_KEYS_MAX = 1_000;
/** The maximum size of the rows that one step of a scan reads, if the step needs their values. */
export const SCAN_STEP_BYTES: number = 1 * MIB;
/**
 * If a slot has at most this many keys, a scan returns them all in one step, so that the next cursor needs no state on
 * the server.
 */
export const SMALL_SLOT_KEYS = 128;
/**
 * The maximum length of a pattern that matches the elements of a collection. Below format level 3, it also limits the
 * patterns that match keys.
 */
export const PATTERN_BYTES_MAX: number = 8 * KIB;

// --- Log entries and the Raft core
/** After a cache miss while applying, the rows of this many further entries are prefetched when they are appended. */
export const PREFETCH_ENTRIES = 64;
/** The maximum number of rows prefetched at a time. One command can name thousands of keys. */
export const PREFETCH_ROWS_MAX = 1_024;
/** The maximum size of a group's proposed but uncommitted entries (like `max_uncommitted_size` in raft-rs). */
export const GROUP_UNCOMMITTED_BYTES_MAX: number = 16 * MIB;

// --- Timeouts and waiting requests
/** The interval of the timer that drives Raft's timeouts and all periodic work. */
export const TICK_MS = 50;
/** Raft's election timeout, which is randomized between this number of ticks and twice as many. */
export const ELECTION_TICKS = 10;
/**
 * The maximum number of requests, and total size of their arguments, that wait on a node for a leader or for capacity.
 */
export const WAITING_REQUESTS_MAX = 65_536;
export const WAITING_BYTES_MAX: number = 64 * MIB;
/** The timeout for a proposed write or a ReadIndex round. The error says whether the write may have taken effect. */
export const REQUEST_MS_MAX = 10_000;
/**
 * Replaces REQUEST_MS_MAX for requests to the coordinator while it has a leader. They wait in one queue for the whole
 * cluster, which may be long although nothing has failed.
 */
export const COORDINATED_MS_MAX = 60_000;
/** How long a request waits for a leader before it fails with CLUSTERDOWN. */
export const LEADER_WAIT_MS = 3_000;
/**
 * The longest election timeout. When a shard loses its leader, even a request that has already waited for
 * LEADER_WAIT_MS waits this long for the next leader.
 */
export const LEADER_CHANGE_MS: number = 2 * TICK_MS * ELECTION_TICKS;
/** If a WAL write takes longer than this on a disk that is otherwise idle, the node transfers its leaderships. */
export const LOG_WRITE_SLOW_MS: number = TICK_MS * ELECTION_TICKS;
/** If a WAL write takes this long, the disk is considered hung and the process exits. */
export const LOG_WRITE_HANG_MS = 10_000;

// --- The rate-limited diagnostic log
/** The same message about the same peer or client is logged at most once in this interval. */
export const LOG_REPEAT_MS = 10_000;
/** The number of recent messages that the rate limit remembers. It allows one message for each of NODES_MAX nodes. */
export const LOG_REPEAT_KEYS_MAX = 256;

// --- The store. A flush writes the changed rows in the memtable to the storage engine.
/** A flush starts when this many bytes are dirty, or fewer with a small memory budget. */
export const FLUSH_BYTES: number = 32 * MIB;
/** A flush starts when applying has taken this long since the last flush. This bounds the replay time after a crash. */
export const FLUSH_APPLIED_MS = 2_000;
/** A flush starts when the oldest unflushed change reaches this age. A hot key is written once per interval. */
export const FLUSH_AGE_MS = 60_000;
/**
 * Replaces FLUSH_AGE_MS after keys have expired or a database was cleared, because their rows are deleted only after a
 * flush.
 */
export const FLUSH_EXPIRED_AGE_MS = 5_000;
/** Replaces FLUSH_EXPIRED_AGE_MS while clients listen for expired keys, with notifications or CLIENT TRACKING. */
export const FLUSH_EXPIRY_EVENTS_AGE_MS = 1_000;
/**
 * The maximum size of the row cache. Cached rows have 31-bit addresses that cover 16 GiB, and the rows that are being
 * flushed must fit into that space too.
 */
export const ROW_CACHE_BYTES_MAX: number = 12 * 1024 * MIB;
/**
 * When a row is fetched only for its metadata, such as its type or TTL, a value up to this size is cached too. A larger
 * value is dropped.
 */
export const SMALL_VALUE_BYTES_MAX: number = 4 * KIB;
/**
 * The store keeps a value or page of at least this size in a buffer of its own, which it never reuses. Smaller ones are
 * in blocks of memory that it does reuse, so a packed reply (`Packer`) copies them.
 */
export const OWN_BUFFER_BYTES_MIN: number = 40 * KIB;
/**
 * The maximum size of the rows that are in memory beyond the cache's limit, because they are in use or cannot be
 * evicted yet. Above it, only the fetch with the highest priority proceeds (see `Fetches`). That fetch adds at most the
 * values of one command (`COMMAND_LIMITS.valuesBytesMax`), or, at format level 1, those of one entry (ENTRY_COST_MAX).
 */
export const FETCHED_BYTES_MAX: number = 256 * MIB;
/**
 * A node rejects writes that add data when its free disk space, minus the space that a compaction needs, falls below
 * this. Deletions are still accepted.
 */
export const DISK_RESERVE_BYTES: number = 128 * MIB;

/** The interval at which free disk space is checked. */
export const DISK_CHECK_MS = 1_000;

// --- Sessions, which store the replies to writes so that a retried write takes effect only once
/** The maximum number of unacknowledged replies that a shard stores for one session of a node. */
export const SESSION_REPLIES_MAX = 1_024;
/**
 * The size limit for a session's stored replies. It is checked before a reply is added, and that reply can be as large
 * as a value (GETDEL).
 */
export const SESSION_REPLY_BYTES_MAX: number = 1 * MIB;
export const SESSIONS_PER_GROUP_MAX = 10_000;
/** A session expires after it has been idle for this long, measured by the timestamps of the entries. */
export const SESSION_IDLE_MS: number = 30 * 60 * 1000;
/** The number of sequence numbers that a client session can have in flight. */
export const CLIENT_SESSION_WINDOW = 1_024;
/**
 * A session's idle time is measured on a clock that follows the timestamps of the entries. That clock advances by at
 * most this much per entry, so that a leader with a wrong clock cannot expire all sessions at once.
 */
export const SESSION_STEP_MS_MAX = 60_000;

// --- Snapshots
/** The maximum number of chunks that have been sent but not acknowledged. */
export const SNAPSHOT_WINDOW_CHUNKS = 4;
/**
 * How long the state of an interrupted transfer is kept, so that the transfer can resume. That state is the sender's
 * engine snapshot (at most one per node) and the rows that the receiver has stored so far.
 */
export const SNAPSHOT_KEPT_MS = 180_000;
/** A transfer that has come far is kept longer: 200 ms for each of its chunks, up to half an hour. */
export const snapshotKeptMs = (chunks: number): number => Math.min(Math.max(SNAPSHOT_KEPT_MS, 200 * chunks), 1_800_000);

// --- Peers
/** The connections that a node relays for others. A broken link needs two, and each takes two file descriptors. */
export const RELAYED_CONNECTIONS_MAX = 128;
/** The messages to a peer are combined into one frame up to this size. A larger message gets its own frame. */
export const PEER_FRAME_BYTES_TARGET: number = 1 * MIB;
/** A message above this size is received into memory that is never reused, so the receiver may retain views of it. */
export const UNSHARED_MESSAGE_BYTES_MIN: number = 2 * PEER_FRAME_BYTES_TARGET;
/** The maximum number of bytes queued for one peer. Above it, Raft messages are dropped, and Raft retransmits them. */
export const PEER_QUEUE_BYTES_MAX: number = 64 * MIB;
/**
 * The limit of a link's queue for forwarded requests and reports. It leaves room for all requests in flight when Raft's
 * messages have filled the queue, so that none is dropped.
 */
export const ROUTING_QUEUE_BYTES_MAX: number = 2 * PEER_QUEUE_BYTES_MAX;
/** The maximum number of seeds: the configured addresses at which a node looks for other nodes. */
export const SEEDS_MAX = 64;
export const NODE_HOST_BYTES_MAX = 255;
/**
 * The maximum number of forwarded requests that await a reply, across all peers. Further requests wait in the router.
 * It is twice the number that clients can have in flight by pipelining (INFLIGHT_PER_NODE_MAX), so that the pipelines
 * to one busy leader cannot block the requests to other leaders.
 */
export const FORWARDS_INFLIGHT_MAX = 16_384;

// --- The cluster
export const NODES_MAX = 256;
export const GROUPS_PER_NODE_MAX = 4_096;
export const REPLICAS_PER_GROUP_MAX = 7;

/** The latest expiry time, about 285,000 years after 1970. In a stored row, the next integer means no TTL. */
export const EXPIRES_AT_MS_MAX: number = Number.MAX_SAFE_INTEGER - 1;

/** Under `ordered-pipelines slot`, a request with more keys counts as using all slots, because it is checked again and again. */
export const ORDERED_KEYS_MAX = 1_024;
